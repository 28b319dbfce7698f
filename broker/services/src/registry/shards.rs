//! Runs tasks of the registry on the shards. Its thread has no mailboxes to them, so the main thread passes the tasks on.

use std::cell::RefCell;
use std::rc::Rc;

use reactor::mailbox;
use shard::router::ShardTask;
use shard::{Router, Shard, ShardId, owner};
use types::TopicIdPartition;

use super::error::RegistryError;

/// One for each request that may wait.
const TASKS_MAX: usize = 2048;

pub struct Shards {
    tasks: RefCell<mailbox::Sender<(ShardId, ShardTask)>>,
    count: usize,
}

impl Shards {
    /// Call it on the main thread.
    pub fn through(main: Rc<Router>) -> Shards {
        let (sender, mut tasks) = mailbox::channel::<(ShardId, ShardTask)>(TASKS_MAX);
        let shards = Shards {
            tasks: RefCell::new(sender),
            count: main.shard_count(),
        };
        reactor::spawn(async move {
            while let Some((shard, task)) = tasks.recv().await {
                drop(main.send(shard, task));
            }
        })
        .detach();
        shards
    }

    pub fn owner(&self, key: &TopicIdPartition) -> ShardId {
        owner(key, self.count)
    }

    /// Starts `work` before the returned future is polled. It runs to its end even if that future is dropped.
    pub fn run<T: Send + 'static, F>(
        &self,
        on: ShardId,
        work: F,
    ) -> impl Future<Output = Result<T, RegistryError>> + use<T, F>
    where
        F: AsyncFnOnce(Rc<Shard>) -> T + Send + 'static,
    {
        let (answer, answered) = reactor::oneshot();
        let task: ShardTask = Box::new(|shard| Box::pin(async { drop(answer.send(work(shard).await)) }));
        let _dropped_task_is_an_error = self.tasks.borrow_mut().try_send((on, task));
        async { answered.await.map_err(|_| RegistryError::Busy) }
    }
}
