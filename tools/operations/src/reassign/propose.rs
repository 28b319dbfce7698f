//! `ringlog reassign` without `--execute`: a plan, and no change.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::time::Duration;

use balancer::assignment::Assignment;
use balancer::{BalanceRequest, Broker, Goal, Layout, Load, Mobility, Plan, Scope};
use client::Cluster;
use serde_json::{Value, json};
use types::LeanCollect;

use super::doubts;
use super::observe::{self, Observed};
use crate::{Answer, Error, Parsed, Table, balance, request};

const HIDDEN_TOPICS: &str = "this drain leaves out topics that you may not describe, so the broker may keep replicas: \
                             before you remove it, drain it as a user with DESCRIBE on all topics";

/// In per cent of an even share.
pub const TOLERANCE_DEFAULT: u8 = 10;

request! {
    #[derive(Default)]
    pub struct Propose: "reassign" -> Proposal {
        drain: Vec<i32> => "drain",
        topic: Vec<String> => "topic",
        /// The new number of replicas for the partitions of `topic`.
        replication_factor: Option<u16> => "replication-factor",
        /// Moves that are given, instead of planned.
        from: Option<Parsed<Vec<Assignment>>> => "from",
        tolerance: Option<u8> => "tolerance",
        /// Seconds in which the traffic is measured.
        sample: u64 => "sample",
    }
}

pub struct Proposal {
    pub plan: Plan,
    pub warning: Option<String>,
    brokers: Vec<Broker>,
}

impl Propose {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Proposal>, Error> {
        let (
            Observed {
                layout,
                free_bytes,
                mode,
                ..
            },
            plan,
        ) = match &self.from {
            Some(assignments) => of_assignments(cluster, assignments).await?,
            None => self.plan(cluster).await?,
        };
        // A user who names no topic expects an empty broker after a drain.
        let is_whole_drain = !self.drain.is_empty() && self.topic.is_empty();
        let is_incomplete = is_whole_drain && observe::may_have_hidden_topics(cluster, &self.drain).await?;
        let endless = match doubts::dead_replica(&layout, &plan.moves) {
            Some(doubt) if lacks_balancer(cluster).await => Some(doubt),
            _ => None,
        };
        if let (Some(doubt), Some(_)) = (&endless, self.replication_factor) {
            return Err(Error::Usage(doubt.clone()));
        }
        let hidden = is_incomplete.then(|| HIDDEN_TOPICS.to_owned());
        let refill = doubts::refill(&layout, &self.drain, mode).filter(|_| is_whole_drain);
        let warnings = [
            hidden,
            endless,
            refill,
            doubts::lack_of_room(&plan.moves, &free_bytes),
        ];
        let warning = warnings
            .into_iter()
            .flatten()
            .reduce(|all, next| format!("{all}; {next}"));
        let proposal = Proposal {
            plan,
            warning,
            brokers: layout.brokers,
        };
        Ok(Answer::new(proposal.json(), proposal))
    }

    async fn plan(&self, cluster: &Cluster) -> Result<(Observed, Plan), Error> {
        let mut observed = observe::layout(
            cluster,
            &self.topic,
            &self.drain,
            Duration::from_secs(self.sample),
        )
        .await?;
        // The balancer starts to grow topics as soon as a broker arrives. A new factor continues from the target of such a move.
        for found in &mut observed.layout.partitions {
            let is_resized = self.replication_factor.is_some() && self.topic.contains(&found.topic);
            if is_resized && observed.growing.contains(&(found.topic.clone(), found.index)) {
                found.mobility = Mobility::IfNeeded;
            }
        }
        let goal = Goal {
            drained: self.drained(cluster, &observed.layout).await?,
            replication_factor: self.checked_factor(&observed.layout)?,
            tolerance: f64::from(self.tolerance.unwrap_or(TOLERANCE_DEFAULT)) / 100.0,
            scope: if self.drain.is_empty() && self.replication_factor.is_none() {
                Scope::Balance
            } else {
                Scope::Needed
            },
            balancer_goals: None,
        };
        // A plan for ten thousand partitions takes seconds, and the console's thread serves other users meanwhile.
        let planned = reactor::background_low_priority(move || {
            balancer::plan(&observed.layout, &goal).map(|plan| (observed, plan))
        });
        planned.await.map_err(|error| Error::Usage(error.to_string()))
    }

    /// Without brokers that are down and already empty. The planner would take their ids for mistakes.
    async fn drained(&self, cluster: &Cluster, layout: &Layout) -> Result<BTreeSet<i32>, Error> {
        let mut drained = BTreeSet::from_iter(self.drain.iter().copied());
        if !drained.iter().all(|id| layout.knows(*id)) {
            let registered = cluster.describe_brokers().await?;
            drained.retain(|id| layout.knows(*id) || registered.iter().all(|broker| broker.id != *id));
        }
        Ok(drained)
    }

    fn checked_factor(&self, layout: &Layout) -> Result<Option<NonZeroUsize>, Error> {
        let Some(factor) = self.replication_factor else {
            return Ok(None);
        };
        if factor == 0 || self.topic.is_empty() {
            return Err(Error::Usage(
                "--replication-factor needs --topic, and a number of 1 or more".to_owned(),
            ));
        }
        // The planner would skip it, and the topic would end with two replication factors.
        let mut named = layout
            .partitions
            .iter()
            .filter(|found| self.topic.contains(&found.topic));
        if let Some(moving) = named.find(|found| found.mobility == Mobility::Fixed) {
            let (topic, index) = (&moving.topic, moving.index);
            return Err(Error::Usage(format!(
                "{topic}-{index} is already moving: wait until `ringlog reassign --status` shows no move of it, or use --cancel"
            )));
        }
        Ok(NonZeroUsize::new(factor.into()))
    }
}

/// This waits for an election, because the broker that is down may have been the controller.
async fn lacks_balancer(cluster: &Cluster) -> bool {
    let answer = balance::ask(cluster, &BalanceRequest::Status { with_preview: false }).await;
    answer.is_err_and(|error| balance::is_absent(&error))
}

/// The plan that moves every partition whose replicas differ from its assignment.
pub(super) async fn of_assignments(
    cluster: &Cluster,
    assignments: &[Assignment],
) -> Result<(Observed, Plan), Error> {
    let observed = observe::layout(cluster, &[], &[], Duration::ZERO).await?;
    if let Some(change) = balancer::first_change(&observed.layout, assignments) {
        let text = format!("the cluster has changed since the plan was made: {change}. Plan again");
        return Err(Error::Usage(text));
    }
    let wanted: BTreeMap<(&str, i32), &Vec<i32>> = assignments
        .iter()
        .map(|one| ((one.topic.as_str(), one.partition), &one.replicas))
        .lean_collect();
    let plan =
        balancer::for_replicas(&observed.layout, &wanted).map_err(|error| Error::Usage(error.to_string()))?;
    match doubts::cordoned_target(&observed.layout, &plan.moves) {
        Some(refusal) => Err(Error::Usage(refusal)),
        None => Ok((observed, plan)),
    }
}

impl Proposal {
    pub fn rack(&self, id: i32) -> Option<&str> {
        self.brokers
            .iter()
            .find(|broker| broker.id == id)?
            .rack
            .as_deref()
    }

    pub fn json(&self) -> Value {
        let plan = &self.plan;
        let load = |load: Option<&Load>| {
            let load = load.copied().unwrap_or_default();
            json!({
                "bytes": load.bytes.round() as u64,
                "bytes_per_second": load.bytes_per_second.round() as u64,
                "replicas": load.replicas.round() as u64,
                "leaders": load.leaders.round() as u64,
            })
        };
        let brokers = plan.after.keys().map(|id| {
            json!({
                "broker": id,
                "rack": self.rack(*id),
                "before": load(plan.before.get(id)),
                "after": load(plan.after.get(id)),
            })
        });
        let mut answer = json!({
            "moves": self.moves(|bytes| json!(bytes)).to_json(),
            "brokers": brokers.collect::<Vec<_>>(),
        });
        if let Some(warning) = &self.warning {
            answer["warning"] = json!(warning);
        }
        answer
    }

    pub fn moves(&self, size: impl Fn(u64) -> Value) -> Table {
        let mut table = Table::new(["TOPIC", "PARTITION", "FROM", "TO", "COPY"]);
        for moved in &self.plan.moves {
            table.row([
                json!(moved.topic),
                json!(moved.index),
                json!(moved.from),
                json!(moved.to),
                size(moved.bytes),
            ]);
        }
        table
    }
}
