//! Waits for many futures at once.
//!
//! `futures_util::future::join_all` compiles a queue of tasks for each type of future. With a hundred types,
//! the queues take a tenth of the broker's build. [`join_all`] shares one queue among all types.

use std::future::Future;

use futures_util::future::{self, LocalBoxFuture};

/// Starts the futures in order, and returns their results in that order. Allocates memory for each.
pub async fn join_all<F: Future>(futures: impl IntoIterator<Item = F>) -> Vec<F::Output> {
    let futures = Vec::from_iter(futures);
    let mut results = Vec::new();
    results.resize_with(futures.len(), || None);
    let mut tasks: Vec<LocalBoxFuture<'_, ()>> = Vec::with_capacity(futures.len());
    for (future, result) in futures.into_iter().zip(&mut results) {
        tasks.push(Box::pin(async move { *result = Some(future.await) }));
    }
    future::join_all(tasks).await;
    results.into_iter().flatten().collect()
}
