//! The writers that take the operations and values of a hook, once `hook_run` has checked them.
//!
//! | Writer | For | Operations | Values |
//! |---|---|---|---|
//! | `live` | the operator, and commands without one | pass `data_loss`, and are applied in `execution` | are stored |
//! | `predicting` | a plan | pass `data_loss`, and are tried | reach the next hook |
//! | `test_case` | `barbless test` | are listed | are shown |
//! | `render` | `afterRender` | edit the rendered objects | are refused |
//! | `reply` | a webhook | are refused | are refused |

pub(crate) mod data_loss;
mod execution;
mod foreground;
pub(crate) mod live;
mod passwords;
pub(crate) mod predicting;
pub(crate) mod render;
pub(crate) mod reply;
pub(crate) mod test_case;
