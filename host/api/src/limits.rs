//! Limits that the schemas of the custom resources enforce.

/// Entries of `spec.settingsFrom`.
pub const SETTINGS_SOURCES_MAX: usize = 16;
/// Entries of `spec.dependsOn`.
pub const DEPENDENCIES_MAX: usize = 32;
/// Entries of `spec.driftDetection.ignore`.
pub const IGNORE_RULES_MAX: usize = 200;
/// Entries of `spec.patches`.
pub const PATCHES_MAX: usize = 100;
/// Entries of `spec.hooks`, and of `spec.extensions`.
pub const HOOKS_MAX: usize = 16;
