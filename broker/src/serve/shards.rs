//! Starts the threads of the shards, and waits for them.

use std::pin::Pin;

use futures_util::future::select_all;
use node::log_dirs::FoundPartitions;
use reactor::{Backend, BackendChoice, ThreadHandle, oneshot};
use shard::Setup;

use super::error::ServeError;
use super::process::reactor_config;

pub(super) struct Shards {
    threads: Vec<ThreadHandle>,
    /// Resolves when the shard's thread ends, for any reason.
    ends: Vec<Pin<Box<oneshot::Receiver<()>>>>,
}

impl Shards {
    /// Returns when every shard has its partitions.
    pub(super) async fn start(
        setups: impl Iterator<Item = Setup>,
        cores: &[Option<usize>],
        backend: BackendChoice,
        last_run: FoundPartitions,
    ) -> Result<Shards, ServeError> {
        let mut shards = Shards {
            threads: Vec::new(),
            ends: Vec::new(),
        };
        let mut opening = Vec::new();
        for (index, (setup, core)) in setups.zip(cores).enumerate() {
            let (opened, is_open) = reactor::oneshot();
            opening.push(is_open);
            let last_run = last_run.clone();
            // Dropped when the thread ends.
            let (alive, end) = reactor::oneshot::<()>();
            shards.ends.push(Box::pin(end));
            let config = reactor_config(backend, format!("shard-{index}"), *core);
            let life = move || async move {
                let _alive = alive;
                shard::run(setup, last_run, opened).await;
            };
            shards
                .threads
                .push(reactor::thread(config, life).map_err(ServeError::Thread)?);
        }
        drop(last_run);
        for (index, is_open) in opening.into_iter().enumerate() {
            is_open.await.map_err(|_| ServeError::Shard { index })?;
        }
        Ok(shards)
    }

    /// The driver of each shard.
    pub(super) fn backends(&self) -> Vec<Backend> {
        self.threads.iter().map(ThreadHandle::backend).collect()
    }

    /// The index of the first shard that ends.
    pub(super) async fn first_end(&mut self) -> usize {
        let (_, index, _) = select_all(self.ends.iter_mut()).await;
        index
    }

    pub(super) fn join(self) -> Result<(), ServeError> {
        let mut threads = self.threads.into_iter();
        threads.try_for_each(|thread| thread.join().map_err(ServeError::Thread))
    }
}
