//! Waits for the futures of a request's partitions.

use std::future::Future;

use futures_util::future::{self, JoinAll};
use reactor::join_all;

/// `futures_util` polls up to 30 futures directly. With more, it allocates memory and a waker for each: a
/// third of the cost of a request with 250 partitions.
const BUNDLE: usize = 30;

/// [`join_all`] for futures that become ready together, such as those that wait for one write. Allocates and
/// polls a whole bundle at a time.
pub(super) fn join_bundled<F: Future>(
    mut futures: impl ExactSizeIterator<Item = F>,
) -> impl Future<Output = Vec<F::Output>> {
    let count = futures.len();
    let mut next_bundle = || future::join_all(futures.by_ref().take(BUNDLE));
    let first = next_bundle();
    let mut bundles: Vec<JoinAll<F>> = Vec::new();
    for _ in 1..count.div_ceil(BUNDLE) {
        bundles.push(next_bundle());
    }
    async move {
        if bundles.is_empty() {
            return first.await;
        }
        bundles.insert(0, first);
        let mut results = Vec::with_capacity(count);
        for mut of_bundle in join_all(bundles).await {
            results.append(&mut of_bundle);
        }
        results
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    /// Breaks in production: the batches of a request are appended in another order, or a partition gets the
    /// answer of another one.
    #[test]
    fn futures_start_and_answer_in_order_whenever_they_end() {
        let joined = reactor::run(reactor::Config::default(), async {
            for count in [0, 1, BUNDLE, BUNDLE + 1, BUNDLE * BUNDLE + 7] {
                let started = RefCell::new(Vec::new());
                let work = async |number: usize| {
                    started.borrow_mut().push(number);
                    for _ in 0..(count - number) % 3 {
                        reactor::yield_now().await;
                    }
                    number
                };
                let in_order: Vec<usize> = (0..count).collect();
                assert_eq!(join_all((0..count).map(&work)).await, in_order);
                assert_eq!(started.take(), in_order);
                assert_eq!(join_bundled((0..count).map(&work)).await, in_order);
                assert_eq!(started.take(), in_order);
            }
        });
        joined.expect("a reactor");
    }
}
