//! Lowers the offsets of this cluster's groups to their safe offsets and the log ends, before a failover makes the topics writable.
//!
//! Timeline otherwise: a group has committed 120 on the source, and the mirror ends at 100. Producers write 100 to 130 here, the group
//! starts at 120, and it never reads 20 records.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::time::Duration;

use client::{AskError, Cluster, Commits, Committed, GroupType, ListedGroup, OffsetSpec, Offsets};
use mirror::offsets::Copied;
use mirror::{Clamp, Problem, ProblemKind};
use types::{ErrorCode, LeanCollect, Offset, PartitionId};

use super::clients::{ClientPool, PooledClient};
use super::listing;
use super::source_groups::batches;

/// Outlasts the load of a coordinator. The caller repeats the clamp after a longer failure.
const RETRY_TIMEOUT: Duration = Duration::from_secs(3);
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// Few enough to keep all clients busy.
const GROUPS_PER_READ: usize = 32;

type Ends = BTreeMap<(String, PartitionId), Offset>;

/// Returns the offsets that this call has changed, also after a failure, and logs each. Those of running consumers cannot be changed,
/// and are marked. The result says whether all groups had a coordinator.
pub async fn clamp(local: &Cluster, ends: &Ends) -> (Vec<Clamp>, Result<bool, Problem>) {
    let clamping = Clamping {
        ends,
        clamps: RefCell::default(),
        failure: RefCell::default(),
        is_covered: Cell::new(false),
    };
    let (clients, deadline) = (ClientPool::beside(local), reactor::now() + RETRY_TIMEOUT);
    let outcome = loop {
        // Boxed, because the compiler limits the depth of types.
        Box::pin(clamping.pass(local, &clients)).await;
        match clamping.failure.take() {
            None => break Ok(clamping.is_covered.get()),
            Some(error) if reactor::now() >= deadline => {
                tracing::warn!(%error, "cannot clamp the offsets of groups: the failover waits");
                break Err(problem_without_group(&error));
            }
            Some(_) => {}
        }
        reactor::sleep(RETRY_AFTER).await;
    };
    (clamping.clamps.take().into_values().flatten().collect(), outcome)
}

struct Clamping<'a> {
    ends: &'a Ends,
    /// By group.
    clamps: RefCell<BTreeMap<String, Vec<Clamp>>>,
    failure: RefCell<Option<AskError>>,
    /// The last pass has seen the groups of all partitions of `__consumer_offsets`.
    is_covered: Cell<bool>,
}

impl Clamping<'_> {
    async fn pass(&self, local: &Cluster, clients: &ClientPool) {
        let (mut listing, is_covered) = match listing::list(local).await {
            Ok(listed) => listed,
            Err(error) => return self.fail(error),
        };
        self.is_covered.set(is_covered);
        if let Some((_, error)) = listing.failures.pop_first() {
            self.fail(error);
        }
        let starts = match Box::pin(log_starts(local, self.ends)).await {
            Ok(starts) => starts,
            Err(error) => return self.fail(error),
        };
        let batches = batches(listing.groups.values());
        let mut reads: Vec<(i32, GroupType, &[&ListedGroup])> = Vec::new();
        for batch in &batches {
            let chunks = batch.groups.chunks(GROUPS_PER_READ);
            reads.extend(chunks.map(|groups| (batch.coordinator, batch.kind, groups)));
        }
        let lower = async |client: &PooledClient,
                           (broker, kind, groups): (i32, GroupType, &[&ListedGroup])| {
            self.lower_all(client, broker, kind, groups, &starts).await
        };
        clients.for_each(reads, lower).await;
    }

    async fn lower_all(
        &self,
        client: &PooledClient,
        broker: i32,
        kind: GroupType,
        groups: &[&ListedGroup],
        starts: &Offsets,
    ) {
        let ids: Vec<&str> = groups.iter().map(|group| group.id.as_str()).collect();
        let mut answers = match client.cluster.find_commits(broker, kind, &ids).await {
            Ok(answers) => answers,
            Err(error) => return self.fail(error),
        };
        for (group, found) in groups
            .iter()
            .filter_map(|group| Some((group, answers.remove(&group.id)?)))
        {
            let lowered = match found {
                Ok(found) => self.lower(client, kind, group, &found.commits, starts).await,
                Err(error) => Err(error),
            };
            if let Err(error) = lowered {
                return self.fail(error);
            }
        }
    }

    async fn lower(
        &self,
        client: &PooledClient,
        kind: GroupType,
        listed: &ListedGroup,
        commits: &Commits,
        starts: &Offsets,
    ) -> Result<(), AskError> {
        let (broker, group) = (listed.coordinator, listed.id.as_str());
        let mut clamps = beyond(self.ends, starts, group, commits);
        if clamps.is_empty() {
            return Ok(());
        }
        let key = |clamp: &Clamp| (clamp.topic.clone(), clamp.partition.0);
        // Without an epoch and metadata, as `Commit::at_end` explains.
        let lowered = clamps.iter().map(|clamp| {
            (
                key(clamp),
                Committed::new(clamp.to.0, None, String::new()).with_copied(Some(Copied::safe(clamp.to))),
            )
        });
        let mut lowered: Commits = lowered.lean_collect();
        let has_members = |stored: &Result<(), AskError>| {
            stored
                .as_ref()
                .is_err_and(|error| error.code() == Some(ErrorCode::NonEmptyGroup))
        };
        // Unconditional, because a failover must not wait for a client's open transaction.
        let mut stored = client.commit(broker, kind, group, &lowered, None).await;
        // Old clients do not wait for an offset that is ahead, so each running group is reported.
        let is_running = listed.has_members() || has_members(&stored);
        if has_members(&stored) {
            lowered.retain(|partition, _| commits[partition].is_ahead());
            stored = match lowered.is_empty() {
                true => Ok(()),
                false => client.commit(broker, kind, group, &lowered, None).await,
            };
        }
        if has_members(&stored) {
            stored = Ok(());
        }
        clamps.iter_mut().for_each(|clamp| clamp.has_members = is_running);
        // Also after an error: the commit may be stored, and then the next pass finds nothing to report.
        let mut known = self.clamps.borrow_mut();
        let known = known.entry(group.to_owned()).or_default();
        for clamp in clamps {
            if !known.contains(&clamp) {
                let (topic, partition) = (clamp.topic.as_str(), clamp.partition.0);
                tracing::warn!(
                    group,
                    topic,
                    partition,
                    from = clamp.from.0,
                    to = clamp.to.0,
                    has_members = is_running,
                    "offset clamped for the failover"
                );
                known.push(clamp);
            }
        }
        stored
    }

    fn fail(&self, error: AskError) {
        self.failure.replace(Some(error));
    }
}

/// The status shows this problem to every user who may describe the topic, so it omits the texts that can name a group.
fn problem_without_group(error: &AskError) -> Problem {
    let cause = match (error.code(), error) {
        (Some(code), _) => format!("A broker of this cluster answers {code}."),
        (None, AskError::Incomplete { what, .. }) => format!("The response to {what} is incomplete."),
        (None, _) => format!("A request to this cluster has failed ({error})."),
    };
    Problem::new(
        ProblemKind::Other,
        cause,
        "The failover retries, because a group beyond the end would skip records. If the error stays, run `ringlog cluster health`. \
         If the controller's log names one group, note its offsets and delete it with `ringlog group delete`.",
    )
}

/// Fails if a leader does not answer, because a group could otherwise be moved below the log start.
async fn log_starts(local: &Cluster, ends: &Ends) -> Result<Offsets, AskError> {
    let names = ends.keys().map(|(topic, _)| topic.as_str());
    let topics = local.known_topics(names.collect()).await?;
    let is_wanted = |topic: &str, index| ends.contains_key(&(topic.to_owned(), PartitionId(index)));
    local.offsets_now(&topics, is_wanted, OffsetSpec::Earliest).await
}

fn beyond(ends: &Ends, starts: &Offsets, group: &str, commits: &Commits) -> Vec<Clamp> {
    let clamps = commits.iter().filter_map(|((topic, partition), committed)| {
        let key = (topic.clone(), PartitionId(*partition));
        let (from, end) = (Offset(committed.offset), *ends.get(&key)?);
        // Below the log start, `auto.offset.reset=latest` would skip all records.
        let start = Offset(starts.get(&(topic.clone(), *partition)).copied().unwrap_or(0));
        let to = committed
            .copied
            .map_or(from, |copied| copied.failover_offset.max(start))
            .min(end);
        (to.is_some() && from != to).then(|| Clamp {
            group: group.to_owned(),
            topic: key.0,
            partition: key.1,
            from,
            to,
            has_members: false,
        })
    });
    clamps.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a failover waits, and its status reveals a group's name or lacks the cause and the remedy.
    #[test]
    fn a_failed_clamp_names_its_cause_and_remedy_but_no_group() {
        let code = ErrorCode::CoordinatorNotAvailable;
        let refusal = AskError::Refused {
            what: "group secret, t-0".to_owned(),
            code,
            message: Some("Group secret fails.".to_owned()),
        };
        let incomplete = AskError::Incomplete {
            what: "OffsetFetch",
            lacks: "secret".to_owned(),
        };
        for (error, cause) in [
            (refusal, code.to_string()),
            (incomplete, "OffsetFetch".to_owned()),
            (AskError::UnknownBroker { broker: 7 }, "broker 7".to_owned()),
        ] {
            let text = problem_without_group(&error).to_string();
            assert!(text.contains(&cause) && !text.contains("secret"), "{text}");
            assert!(text.contains("ringlog group delete"), "{text}");
        }
    }

    /// Breaks in production: a failover moves a group that is behind, or one that reads another topic.
    #[test]
    fn only_offsets_above_a_known_end_are_clamped() {
        let ends = [(0, 100), (1, 100), (2, 100), (3, -1)];
        let ends = Ends::from(ends.map(|(index, end)| (("t".to_owned(), PartitionId(index)), Offset(end))));
        let commits = [
            ("t", 0, 99),
            ("t", 1, 100),
            ("t", 2, 120),
            ("t", 3, 5),
            ("other", 2, 120),
        ];
        let commits = commits.map(|(topic, index, offset)| {
            (
                (topic.to_owned(), index),
                Committed::new(offset, Some(1), String::new()),
            )
        });
        let expected = Clamp {
            group: "g".to_owned(),
            topic: "t".to_owned(),
            partition: PartitionId(2),
            from: Offset(120),
            to: Offset(100),
            has_members: false,
        };
        assert_eq!(
            beyond(&ends, &Offsets::new(), "g", &Commits::from(commits)),
            [expected]
        );
    }

    /// Breaks in production: a group skips input whose output is lost, or is moved below the log start and resets to the end.
    #[test]
    fn a_copied_commit_moves_to_its_safe_offset_within_the_log() {
        let key = ("t".to_owned(), 0);
        let (ends, starts) = (
            Ends::from([(("t".to_owned(), PartitionId(0)), Offset(100))]),
            Offsets::from([(key.clone(), 10)]),
        );
        for (offset, safe, expected) in [
            (90, 90, None),
            (90, 40, Some(40)),
            (90, 0, Some(10)),
            (120, 110, Some(100)),
        ] {
            let commit =
                Committed::new(offset, None, String::new()).with_copied(Some(Copied::safe(Offset(safe))));
            let clamps = beyond(&ends, &starts, "g", &Commits::from([(key.clone(), commit)]));
            assert_eq!(clamps.first().map(|clamp| clamp.to.0), expected);
        }
    }
}
