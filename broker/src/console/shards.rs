//! Runs tasks of the console on the shards. Its thread has no mailboxes to them, so the main thread passes the tasks on.

use std::rc::Rc;
use std::sync::{Mutex, PoisonError};

use futures_util::future::LocalBoxFuture;
use reactor::mailbox;
use shard::{Router, Shard, ShardGone, ShardId};

/// A guess: four for each request that the console can have.
const TASKS_MAX: usize = 1024;

type Task = Box<dyn FnOnce(Rc<Shard>) -> LocalBoxFuture<'static, ()> + Send>;

pub struct Shards(Mutex<mailbox::Sender<Task>>);

impl Shards {
    /// Call it on the main thread.
    pub fn through(main: Rc<Router>) -> Shards {
        let (sender, mut tasks) = mailbox::channel::<Task>(TASKS_MAX);
        reactor::spawn(async move {
            let mut turns = (0..main.shard_count()).cycle().map(ShardId);
            while let (Some(task), Some(shard)) = (tasks.recv().await, turns.next()) {
                drop(main.send(shard, task));
            }
        })
        .detach();
        Shards(Mutex::new(sender))
    }

    /// Starts `work` on the next shard in turn, before the returned future is polled.
    pub fn run<T: Send + 'static, F>(&self, work: F) -> impl Future<Output = Result<T, ShardGone>> + use<T, F>
    where
        F: AsyncFnOnce(Rc<Shard>) -> T + Send + 'static,
    {
        let (answer, answered) = reactor::oneshot();
        let task: Task = Box::new(|shard| Box::pin(async { drop(answer.send(work(shard).await)) }));
        let mut tasks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let _dropped_task_is_an_error = tasks.try_send(task);
        async { answered.await.map_err(|_| ShardGone) }
    }
}
