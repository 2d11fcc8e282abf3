"""Runs the scripts of a package inside the component."""
