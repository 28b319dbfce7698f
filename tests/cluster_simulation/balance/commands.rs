//! The operator's requests. Each is repeated until it succeeds, and goes to any broker.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::rc::Rc;
use std::time::Duration;

use balancer::{BalanceRequest, Selection, Status};
use config::BalanceMode;
use kafka_protocol::protocol::Request;
use metadata::controller::running_mark;
use metadata::image::{ClusterImage, ConfigResource};
use reactor::sim::ProcessId;
use reactor::sim::seeds::Violation;
use types::{BrokerId, TopicIdPartition};

use super::images::{self, index_of};
use super::rules::Assignment;
use super::settings::{MODE_NAME, RATE_NAME};
use super::stage::{Outcome, STEP_MAX, Stage};
use crate::requests;

/// Timeout for one response. A preview takes over two seconds.
const TIMEOUT: Duration = Duration::from_secs(6);
const RETRY_AFTER: Duration = Duration::from_millis(300);

/// A client that repeats an attempt, and the result of its last one.
struct Attempts<T> {
    process: ProcessId,
    last: Rc<RefCell<Result<T, String>>>,
}

impl<T> Attempts<T> {
    fn take(&self) -> Result<T, String> {
        self.last.replace(Err(String::new()))
    }

    fn explain(&self, violation: Violation) -> Violation {
        let last = self.take().err().unwrap_or_else(|| "success".to_owned());
        Violation {
            text: format!("{}\nthe operator's last result: {last}", violation.text),
            ..violation
        }
    }
}

impl Stage<'_> {
    fn start_attempts<T: 'static>(
        &mut self,
        attempt: impl AsyncFn(&client::Cluster) -> Result<T, String> + 'static,
    ) -> Attempts<T> {
        let (addresses, mut members) = (self.cluster.addresses(), self.members());
        let first = self.chance.index(members.len());
        members.rotate_left(first);
        let bootstrap = members.iter().map(|id| addresses[index_of(*id)].to_string());
        let bootstrap = Vec::from_iter(bootstrap).join(",");
        let last = Rc::new(RefCell::new(Err("no answer".to_owned())));
        let slot = last.clone();
        let process = self.cluster.world.start(self.desk, "command", async move {
            loop {
                let result = match requests::connect(&bootstrap, TIMEOUT).await {
                    Ok(cluster) => attempt(&cluster).await,
                    Err(why) => Err(why),
                };
                let is_done = result.is_ok();
                *slot.borrow_mut() = result;
                if is_done {
                    return;
                }
                reactor::sleep(RETRY_AFTER).await;
            }
        });
        Attempts { process, last }
    }

    /// Repeats an attempt until it succeeds. Its error says what is still missing.
    pub fn ask<T: 'static>(
        &mut self,
        what: &str,
        attempt: impl AsyncFn(&client::Cluster) -> Result<T, String> + 'static,
    ) -> Outcome<T> {
        let attempts = self.start_attempts(attempt);
        let ended = self.expect(STEP_MAX, what, |stage| {
            !stage.cluster.world.is_running(attempts.process)
        });
        ended.map_err(|violation| attempts.explain(violation))?;
        Ok(attempts.take().expect("the client ends with a success"))
    }

    /// Kills the client as soon as the image has its change, so that the caller can interrupt whatever follows.
    fn await_change(
        &mut self,
        what: &str,
        attempts: Attempts<()>,
        is_done: impl Fn(&ClusterImage) -> bool,
    ) -> Outcome {
        let done = self.wait(what, is_done);
        self.cluster.world.kill(attempts.process);
        done.map_err(|violation| attempts.explain(violation))
    }

    pub fn send<R>(&mut self, what: &str, request: R, is_done: impl Fn(&ClusterImage) -> bool) -> Outcome
    where
        R: Request + 'static,
        R::Response: Debug,
    {
        let attempts = self.start_attempts(async move |cluster: &client::Cluster| {
            // Boxed, because the compiler limits the depth of types.
            let answer = Box::pin(cluster.ask_any(&request)).await;
            Err::<(), String>(format!("{answer:?}"))
        });
        self.await_change(what, attempts, is_done)
    }

    pub fn command(
        &mut self,
        what: &str,
        request: BalanceRequest,
        is_done: impl Fn(&ClusterImage) -> bool,
    ) -> Outcome {
        let attempts = self.start_attempts(async move |cluster: &client::Cluster| {
            let response = Box::pin(cluster.balance(&request)).await;
            response.map(drop).map_err(|error| error.to_string())
        });
        self.await_change(what, attempts, is_done)
    }

    pub fn await_status(&mut self, what: &str, is_done: impl Fn(&Status) -> bool + 'static) -> Outcome {
        self.ask(what, async move |cluster: &client::Cluster| {
            let status = status(cluster).await?;
            is_done(&status)
                .then_some(())
                .ok_or_else(|| format!("{status:?}"))
        })
    }

    /// Sets all these configs to one value in one request. `None` removes them.
    pub fn set_configs(&mut self, resource: &ConfigResource, names: &[&str], value: Option<&str>) -> Outcome {
        let configs = Vec::from_iter(names.iter().map(|name| (*name, value)));
        let what = format!("{resource} has {configs:?}");
        self.send(&what, requests::config_change(resource, &configs), |image| {
            let mut names = names.iter();
            names.all(|name| images::config_of(image, resource, name) == value)
        })
    }

    pub fn set_mode(&mut self, mode: BalanceMode) -> Outcome {
        let value = images::mode_name(mode);
        self.set_configs(&ConfigResource::all_brokers(), &[MODE_NAME], Some(value))
    }

    pub fn set_rate(&mut self, bytes_per_second: u64) -> Outcome {
        let value = bytes_per_second.to_string();
        self.set_configs(&ConfigResource::all_brokers(), &[RATE_NAME], Some(value.as_str()))
    }

    pub fn decommission(&mut self, broker: BrokerId, selection: Selection) -> Outcome {
        let what = format!("{selection:?} is decommissioned");
        let request = BalanceRequest::Decommission {
            selection,
            validate_only: false,
        };
        self.command(&what, request, |image| images::has_order(image, broker))
    }

    pub fn cancel_decommission(&mut self, broker: BrokerId, selection: Selection) -> Outcome {
        let what = format!("the decommission of {selection:?} is cancelled");
        let request = BalanceRequest::CancelDecommission { selection };
        self.command(&what, request, |image| !images::has_order(image, broker))
    }

    /// Returns when the reassignment has begun, and is not the balancer's.
    pub fn reassign(&mut self, key: TopicIdPartition, replicas: &[BrokerId]) -> Outcome {
        let target = BTreeSet::from_iter(replicas.iter().copied());
        self.rules.assignment = Some(Assignment {
            asked_at: self.now(),
            key,
            target: target.clone(),
        });
        let ids = images::numbers(replicas);
        let what = format!(
            "partition {} has the operator's target {ids:?}, and no mark",
            key.partition
        );
        let request = requests::reassignment(key.partition.0, ids.into_iter());
        self.send(&what, request, |image| {
            let has_target =
                images::partition(image, key).is_some_and(|state| images::target(state) == target);
            has_target && running_mark(image, key).is_none()
        })
    }

    /// Adds the state of the cluster to a failure. Nothing is checked any more.
    pub fn explain(&mut self, violation: Violation) -> Violation {
        let (failed_at_us, image) = (self.now().as_nanos() / 1_000, self.history.describe());
        let attempts = self.start_attempts(status);
        let world = &self.cluster.world;
        let _may_be_stuck = world.run_until_ended(attempts.process, world.now() + TIMEOUT);
        let text = format!(
            "{}\nat {failed_at_us} us, while the members are {:?}; {image}\nstatus at {} us: {:?}\n{:?}",
            violation.text,
            images::numbers(&self.members()),
            world.now().as_nanos() / 1_000,
            attempts.take(),
            self.cluster.plan
        );
        Violation { text, ..violation }
    }
}

pub fn whole(broker: BrokerId) -> Selection {
    Selection::Brokers(vec![broker.0])
}

async fn status(cluster: &client::Cluster) -> Result<Status, String> {
    let status = Box::pin(cluster.balance_status(false)).await;
    status.map_err(|error| error.to_string())
}
