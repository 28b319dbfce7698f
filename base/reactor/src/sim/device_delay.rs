//! A disk that answers late or never, in a host whose other work continues.
//!
//! [`Latency`](super::Latency) cannot model that: a blocking call spends it on the host's only processor, so the host would
//! seem dead. This delay holds only the task or the thread that waits for the device. Calls that the page cache serves
//! do not wait.
//!
//! The simulator cannot suspend a blocking sync. The sync takes effect at once, and its caller waits afterwards: a helper
//! before it returns the job's result, and a reactor before its next poll.

use std::path::Path;
use std::time::Duration;

use super::disk::SimDisk;
use super::machine::Machine;
use crate::{oneshot, sleep, spawn};

/// A waiting task notices after at most this time that the delay has changed.
const RECHECK_NS: u64 = 100_000_000;

/// Requests that one caller sends to the device, one after the other.
#[derive(Clone, Copy, Debug)]
pub(super) struct DeviceRequests {
    since_ns: u64,
    count: u64,
}

impl Machine {
    pub(super) fn note_blocking_request(&mut self) {
        self.blocking_request_count += u64::from(self.device_delay_ns > 0);
    }

    /// The blocking requests for which no caller has waited yet.
    pub(super) fn take_blocking_requests(&mut self) -> Option<DeviceRequests> {
        let count = std::mem::take(&mut self.blocking_request_count);
        let since_ns = self.now_ns();
        (count > 0).then_some(DeviceRequests { since_ns, count })
    }

    /// Uses the current delay, so that a hung disk can recover.
    pub(super) fn completion_ns(&self, requests: DeviceRequests) -> u64 {
        let delay_ns = self.device_delay_ns.saturating_mul(requests.count);
        requests.since_ns.saturating_add(delay_ns)
    }
}

impl SimDisk {
    /// Each sync, direct write and asynchronous read takes this much longer, also one that already waits. With
    /// [`Duration::MAX`] the disk hangs, and with zero it recovers. For the disks of a [`World`](super::World).
    pub fn set_device_delay(&self, delay: Duration) {
        self.machine().device_delay_ns = u64::try_from(delay.as_nanos()).unwrap_or(u64::MAX);
    }

    /// Each asynchronous request for a file below `dir` takes this much longer, as if that directory had a slower disk.
    pub fn set_directory_delay(&self, dir: &Path, delay: Duration) {
        self.machine().directory_delay = Some((dir.to_owned(), delay));
    }

    /// Waits for one asynchronous request.
    pub(super) async fn wait_for_device(&self, file: &str, latency_ns: u64) {
        let delay = match &self.machine().directory_delay {
            Some((dir, delay)) if Path::new(file).starts_with(dir) => *delay,
            _ => Duration::ZERO,
        };
        sleep(Duration::from_nanos(latency_ns) + delay).await;
        let since_ns = self.machine().now_ns();
        self.complete(DeviceRequests { since_ns, count: 1 }).await;
        self.wait_while_hung(Path::new(file)).await;
    }

    async fn wait_while_hung(&self, path: &Path) {
        while self.machine().is_on_hung_disk(path) {
            sleep(Duration::from_nanos(RECHECK_NS)).await;
        }
    }

    /// Starts the job of a helper thread. If the device has a delay, this returns only when the job's requests are complete.
    pub(crate) async fn submit_to_helper(self, job: Box<dyn FnOnce() + Send>) {
        let latency_ns = self.machine().take_latency_ns();
        let (sender, receiver) = oneshot::channel();
        let disk = self.clone();
        // A separate task runs the job even if the caller stops waiting.
        spawn(async move {
            sleep(Duration::from_nanos(latency_ns)).await;
            let _of_other_tasks = disk.machine().take_hung_call();
            job();
            let hung = disk.machine().take_hung_call();
            let requests = disk.machine().take_blocking_requests();
            let _caller_may_be_gone = sender.send((requests, hung));
        })
        .detach();
        let may_wait = {
            let machine = self.machine();
            machine.device_delay_ns > 0 || machine.second_disk.is_some()
        };
        if may_wait && let Ok((requests, hung)) = receiver.await {
            if let Some(requests) = requests {
                self.complete(requests).await;
            }
            if let Some(dir) = hung {
                self.wait_while_hung(&dir).await;
            }
        }
    }

    async fn complete(&self, requests: DeviceRequests) {
        loop {
            let left_ns = {
                let machine = self.machine();
                machine.completion_ns(requests).saturating_sub(machine.now_ns())
            };
            if left_ns == 0 {
                return;
            }
            sleep(Duration::from_nanos(left_ns.min(RECHECK_NS))).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::rc::Rc;

    use super::*;
    use crate::sim::{World, WorldConfig};
    use crate::{File, OpenMode, background, disk};

    const SECOND: Duration = Duration::from_secs(1);

    /// If a hung disk stopped its whole host, simulations would test a dead broker instead of one that still sends heartbeats.
    #[test]
    fn a_delay_holds_only_the_callers_of_the_device() {
        let world = World::new(WorldConfig::new(1));
        let host = world.add_host("host");
        world.disk(host).set_device_delay(Duration::MAX);
        let ended = Rc::new(RefCell::new(Vec::new()));
        for caller in ["task", "helper", "reactor", "bystander"] {
            let ended = ended.clone();
            world.start(host, caller, async move {
                let sync = || disk::sync_dir(Path::new("/")).expect("synced");
                let file = File::open(Path::new(caller), OpenMode::Create).expect("created");
                match caller {
                    "task" => file.sync_data().await.expect("synced"),
                    "helper" => background(sync).await,
                    "reactor" => sync(),
                    _ => background(|| ()).await,
                }
                sleep(SECOND / 10).await;
                ended.borrow_mut().push(caller);
            });
        }
        world.run_for(SECOND).expect("not stuck");
        world.disk(host).set_device_delay(3 * SECOND);
        world.run_for(SECOND).expect("not stuck");
        assert_eq!(*ended.borrow(), ["bystander"]);
        world.run_for(2 * SECOND).expect("not stuck");
        assert_eq!(ended.borrow().len(), 4);
    }
}
