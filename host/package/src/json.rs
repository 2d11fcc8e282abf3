//! Operations on JSON documents that several modules and crates share: difference, merge and label selectors.
//!
//! To apply a JSON merge patch (RFC 7396), in which a null removes a key, call `json_patch::merge`.

mod diff;
pub(crate) mod label_operator;
mod length;
mod merge;
pub(crate) mod pointer;
mod selector;
#[cfg(test)]
mod tests;

pub use barbless_yaml::budget::{self, BudgetExceeded, DocumentBudget, JsonError, memory_of};
pub use diff::{Difference, FieldPath, KeyOrder, TreeDiff, merge_patch_between};
pub use length::text_length;
pub use merge::{merge, merge_maps, merge_owned};
pub use selector::{Labels, Selector, SelectorMatch, SelectorOperator, SelectorRequirement, labels};
