//! Runs `barbless` with inputs at and just past each documented limit, under a cap on memory and time.

#![cfg(test)]

mod components;
mod defaults;
mod expansion;
mod guest;
mod harness;
mod hooks;
mod jq;
mod packages;
mod registries;
mod schemas;
mod templates;
mod webhooks;
