"""Plays seeded accidents on a real database, and checks that nothing is lost."""
