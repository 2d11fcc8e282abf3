//! A watch that reports only failures that last, and whose recovery can be seen.
//!
//! An interrupted watch resumes in silence, so nobody could tell when to trust it again. After some failures in a row it
//! is therefore replaced by a new one, which begins with a list.

use barbless_cluster::Observation;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt as _};

/// Failures in a row after which the watch is replaced.
const RELIST_AFTER: u32 = 3;
/// Failures in a row from which on they are passed on.
const REPORT_AFTER: u32 = 8;

pub(super) fn relisting(mut begin: impl FnMut() -> BoxStream<'static, Observation>) -> impl Stream<Item = Observation> {
    futures::stream::unfold((begin(), begin, 0_u32), |(mut watch, mut begin, mut failures)| async move {
        loop {
            let seen = watch.next().await?;
            match seen {
                Observation::Failed { .. } => {
                    failures = failures.saturating_add(1);
                    if failures == RELIST_AFTER {
                        watch = begin();
                    }
                    if failures < REPORT_AFTER {
                        continue;
                    }
                }
                Observation::ListBegins | Observation::Listed(_) => {}
                Observation::ListEnds | Observation::Applied(_) | Observation::Deleted(_) => failures = 0,
            }
            return Some((seen, (watch, begin, failures)));
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `[` and `]` are the ends of a list, `x` is a failure.
    fn script(text: &str) -> Vec<Observation> {
        let one = |c| match c {
            '[' => Observation::ListBegins,
            ']' => Observation::ListEnds,
            _ => Observation::Failed { reason: "Forbidden".to_owned(), message: String::new() },
        };
        text.chars().map(one).collect()
    }

    #[tokio::test]
    async fn only_failures_that_last_are_reported_and_a_list_follows_them() {
        for (watches, expected) in [("[]xx[]xx", "[][]"), ("[]xxx []", "[][]"), ("[]xxx [x[x[x[x[x[]x", "[][[[[[x[]")] {
            let mut watches = watches.split(' ');
            let seen = relisting(|| futures::stream::iter(script(watches.next().unwrap())).boxed());
            assert_eq!(seen.collect::<Vec<_>>().await, script(expected));
        }
    }
}
