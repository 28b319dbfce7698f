//! Appends, reads, rolls, deletions, restarts and crashes of up to three shards' logs in any order, compared with lists of batches.
//!
//! Input: bytes that select the operations, see `operations`.

use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Mutex, OnceLock};

/// One reactor for all runs, because creating one takes longer than a run.
struct Worker {
    inputs: SyncSender<Vec<u8>>,
    done: Receiver<()>,
}

static WORKER: OnceLock<Mutex<Worker>> = OnceLock::new();

pub fn run(data: &[u8]) {
    let worker = WORKER.get_or_init(|| Mutex::new(Worker::start()));
    let worker = worker.lock().expect("no earlier input has failed");
    worker.inputs.send(data.to_vec()).expect("the worker waits");
    worker.done.recv().expect("the run ended");
}

impl Worker {
    fn start() -> Worker {
        let (inputs, todo) = sync_channel::<Vec<u8>>(1);
        let (finished, done) = sync_channel(1);
        std::thread::spawn(move || {
            let config = reactor::Config {
                recv_buffer_count: 16,
                ..reactor::Config::default()
            };
            let all = async move {
                while let Ok(data) = todo.recv() {
                    crate::operations::run(&data).await;
                    finished.send(()).expect("somebody waits");
                }
            };
            reactor::run(config, all).expect("a reactor");
        });
        Worker { inputs, done }
    }
}
