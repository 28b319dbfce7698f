//! The table of the reasons of a verdict: how each is found, and what to do about it.

use std::collections::BTreeSet;

use net::damage::MissingOffsets;
use net::stalls::StalledWork;
use net::tiers::Bucket;
use types::{LeanCollect, LeanSort};

use super::{Directory, MetadataLog, Observation, Reason, Status, Unanswered, mirrors};
use crate::{Partition, Topic};

/// The worst first.
pub(super) fn all(seen: &Observation) -> Vec<Reason> {
    let reasons = RULES.iter().filter_map(|rule| {
        Some(Reason {
            subjects: (rule.find)(seen)?,
            code: rule.code,
            status: rule.status,
            problem: rule.problem,
            action: rule.action(seen),
        })
    });
    reasons.collect()
}

struct Rule {
    code: &'static str,
    status: Status,
    problem: &'static str,
    action: &'static str,
    /// The subjects, if the cluster has the problem.
    find: fn(&Observation) -> Option<Vec<String>>,
}

impl Rule {
    fn action(&self, seen: &Observation) -> &'static str {
        match self.code {
            "brokers_down" => obstacle_to_decommission(seen).unwrap_or(self.action),
            _ => self.action,
        }
    }
}

/// The advice for brokers that are down. Health also runs against Kafka, which has no decommission.
macro_rules! advice_for_down_brokers {
    ($preparation:literal) => {
        concat!(
            "start them, or read their logs; for one that will not return, ",
            $preparation,
            "`ringlog cluster decommission ID` (on Kafka: `ringlog reassign --drain ID` and \
             `ringlog cluster unregister ID`)"
        )
    };
}

/// The advice for brokers that are down, if their decommission would fail or never end.
fn obstacle_to_decommission(seen: &Observation) -> Option<&'static str> {
    let is_down = |id: &i32| !seen.live_brokers.contains(id);
    let topics = seen.topics.iter();
    let all = topics.flat_map(|topic| topic.partitions.iter().map(move |partition| (topic, partition)));
    let mut affected = all.filter(|(_, partition)| partition.replicas.iter().any(is_down));
    let lacks_brokers = |(topic, partition): (&Topic, &Partition)| {
        seen.added_replicas.original_replicas(topic, partition).count() > seen.live_brokers.len()
    };
    if !has_controller(seen) || refusal(seen).is_some() {
        Some("start them, or read their logs; no broker can be decommissioned until a controller can write")
    } else if affected.clone().any(|(_, partition)| !partition.has_leader()) {
        Some(advice_for_down_brokers!(
            "first elect leaders for its offline partitions or delete their topics, and then "
        ))
    } else if affected.any(lacks_brokers) {
        Some(advice_for_down_brokers!(
            "first add a broker or lower the replication factors (`ringlog reassign --replication-factor`), and then "
        ))
    } else {
        None
    }
}

const HIDDEN_ACTION: &str =
    "stop no broker, and run `ringlog cluster health` as a user with DESCRIBE on all topics";

/// The worst first, and within a status causes before their effects.
const RULES: &[Rule] = &[
    Rule {
        code: "no_controller",
        status: Status::Unavailable,
        problem: "no controller is active, so brokers lose their sessions and serve no reads",
        action: "start a majority of the voters (`ringlog cluster quorum` shows them), or etcd or ZooKeeper",
        find: |seen| (!has_controller(seen)).then(|| refusal(seen).into_iter().collect()),
    },
    Rule {
        code: "offline_partitions",
        status: Status::Unavailable,
        problem: "partitions without a leader",
        action: "start the brokers that were last in sync (`ringlog topic describe --unavailable-partitions`); if their disks are \
                 lost, `ringlog cluster elect-leaders --unclean TOPIC` goes on without the newest records",
        find: |seen| partitions(seen, |_, partition| !partition.has_leader()),
    },
    Rule {
        code: "leaders_offline",
        status: Status::Unavailable,
        problem: "partitions whose leader has lost their log directory or some of their files, and which no other replica can take over",
        action: "bring back the directory with its files, and restart the broker; if they are lost, restore them from a backup or the \
                 bucket, or delete the topic and create it again; if only a partition's files are lost, the topic's \
                 unclean.leader.election.enable=true goes on without them",
        find: |seen| partitions(seen, |_, partition| partition.has_offline_leader()),
    },
    Rule {
        code: "under_min_isr",
        status: Status::Unavailable,
        problem: "partitions with fewer in-sync replicas than min.insync.replicas, which refuse acks=all",
        action: "start the missing replicas (`ringlog topic describe --under-min-isr-partitions`)",
        find: |seen| {
            partitions(seen, |topic, partition| {
                let minimum = seen.min_insync_replicas.get(&topic.name);
                let required =
                    minimum.map(|minimum| seen.added_replicas.required(topic, partition, *minimum));
                partition.has_leader() && required.is_some_and(|required| partition.isr.len() < required)
            })
        },
    },
    Rule {
        code: "hidden_partitions_unavailable",
        status: Status::Unavailable,
        problem: "partitions of topics that this user may not describe have no leader, or refuse acks=all",
        action: HIDDEN_ACTION,
        find: |seen| counted_partitions(seen.hidden.unavailable_partition_count),
    },
    Rule {
        code: "metadata_log_not_writable",
        status: Status::Degraded,
        problem: "the metadata log takes no writes, so no leader can be elected",
        action: "repair the store, or free space in it",
        find: |seen| any(refusal(seen).into_iter()).filter(|_| has_controller(seen)),
    },
    Rule {
        code: "brokers_down",
        status: Status::Degraded,
        problem: "brokers that are down or fenced",
        action: advice_for_down_brokers!(""),
        find: |seen| any(down_brokers(seen).iter().map(i32::to_string)),
    },
    Rule {
        code: "brokers_unreachable",
        status: Status::Degraded,
        problem: "brokers that do not answer this client",
        action: "check that they run, and that this machine reaches their advertised.listeners",
        find: |seen| {
            any(seen
                .unreachable_brokers
                .iter()
                .filter(|(id, _)| !seen.is_retired(*id))
                .map(|(id, error)| format!("{id} ({error})")))
        },
    },
    Rule {
        code: "brokers_impaired",
        status: Status::Degraded,
        problem: "brokers that are impaired, and hand their partitions over to healthy replicas",
        action: "repair the disk or the network; the brokers rejoin by themselves",
        find: |seen| {
            let impaired = seen
                .impaired_brokers
                .iter()
                .filter(|(id, _)| !seen.is_retired(*id));
            any(impaired.map(|(id, cause)| format!("{id} ({cause})")))
        },
    },
    Rule {
        code: "voters_silent",
        status: Status::Degraded,
        problem: "voters that do not follow the metadata quorum",
        action: "start them, and see `ringlog cluster quorum`; a voter with a new disk gets its vote back when it has caught up",
        find: |seen| {
            let down = down_brokers(seen);
            any(seen
                .silent_voters
                .iter()
                .filter(|id| !down.contains(id) && !seen.is_unreachable(**id))
                .map(i32::to_string))
        },
    },
    Rule {
        code: "two_voters",
        status: Status::Degraded,
        problem: "the metadata quorum has two voters, so the loss of either stops the cluster",
        action: "make a third node a voter with `ringlog cluster add-voter ID@HOST:PORT`",
        find: |seen| any(seen.voters.iter().map(i32::to_string)).filter(|voters| voters.len() == 2),
    },
    Rule {
        code: "voters_moved",
        status: Status::Degraded,
        problem: "voters that do not answer at their address in the metadata log, so that elections can fail",
        action: "start each with its current address in ringlog.store or controller.quorum.voters; it then corrects the log",
        find: |seen| {
            any(seen
                .moved_voters
                .iter()
                .map(|(id, address)| format!("{id} ({address})")))
        },
    },
    Rule {
        code: "log_dirs_offline",
        status: Status::Degraded,
        problem: "log directories that are offline",
        action: "repair or replace the disk, and restart the broker",
        find: |seen| directories(seen, |dir| !dir.is_online),
    },
    Rule {
        code: "log_dirs_full",
        status: Status::Degraded,
        problem: "log directories with less than 512 MiB free, which soon refuse records or do so already",
        action: "shorten a retention, delete a topic or move replicas; `ringlog topic list --sort size` shows the largest",
        find: |seen| directories(seen, Directory::is_full),
    },
    Rule {
        code: "replicas_damaged",
        status: Status::Degraded,
        problem: "replicas that have lost records on their disk, and fetch them again",
        action: "keep the other replicas running until the repair has ended, and check that broker's disk",
        find: |seen| missing_offsets(seen, |missing| !missing.is_lost),
    },
    Rule {
        code: "work_stalled",
        status: Status::Degraded,
        problem: "background work that fails again and again, so replicas or mirrors stay behind, disks fill or deleted keys stay",
        action: "mend the cause, of which the broker's log may say more; the work continues by itself",
        find: |seen| {
            any(seen
                .stalls
                .iter()
                .map(|(broker, stall)| stalled_work(*broker, stall)))
        },
    },
    Rule {
        code: "under_replicated",
        status: Status::Degraded,
        problem: "partitions with replicas that are out of sync",
        action: "stop no other broker until they have caught up (`ringlog topic describe --under-replicated-partitions`)",
        find: |seen| {
            partitions(seen, |topic, partition| {
                partition.has_leader() && seen.added_replicas.lacks_replica(topic, partition)
            })
        },
    },
    Rule {
        code: "hidden_partitions_under_replicated",
        status: Status::Degraded,
        problem: "partitions of topics that this user may not describe have replicas that are out of sync",
        action: HIDDEN_ACTION,
        find: |seen| counted_partitions(seen.hidden.under_replicated_partition_count),
    },
    Rule {
        code: "clocks_differ",
        status: Status::Degraded,
        problem: "brokers whose clock differs from that of most brokers",
        action: "check NTP on all machines; meanwhile retention uses the earlier time",
        find: |seen| {
            let skewed = seen.clock_skews_ms.iter().filter(|(_, ms)| *ms != 0);
            any(skewed.map(|(id, ms)| format!("{id} ({:+} s)", ms / 1_000)))
        },
    },
    Rule {
        code: "bucket_not_writable",
        status: Status::Degraded,
        problem: "brokers that cannot write to their bucket, so old segments stay on the disks",
        action: "check ringlog.remote.url, the credentials and the bucket's permissions; uploads continue by themselves",
        find: |seen| {
            let of_broker =
                |(id, bucket): &(i32, Bucket)| Some(format!("{id} ({})", bucket.problem.as_ref()?));
            any(seen.buckets.iter().filter_map(of_broker))
        },
    },
    Rule {
        code: "uploads_late",
        status: Status::Degraded,
        problem: "partitions whose uploads are late, so their disks fill",
        action: "mend the cause, end a hanging transaction (`ringlog transaction find-hanging`), or raise \
                 remote.log.manager.copy.max.bytes.per.second",
        find: |seen| {
            let late = seen.buckets.iter().flat_map(|(_, bucket)| &bucket.late);
            any(late.map(|late| match &late.cause {
                Some(cause) => format!("{}-{} ({cause})", late.topic, late.partition),
                None => format!("{}-{}", late.topic, late.partition),
            }))
        },
    },
    Rule {
        code: "backups_late",
        status: Status::Degraded,
        problem: "brokers whose backups fail or are late, so a restore would bring old configs, ACLs and offsets",
        action: "mend the cause, such as the bucket's permissions for the folder `cluster`; backups continue by themselves",
        find: |seen| {
            let of_broker =
                |(id, bucket): &(i32, Bucket)| Some(format!("{id} ({})", bucket.backup_problem.as_ref()?));
            any(seen.buckets.iter().filter_map(of_broker))
        },
    },
    Rule {
        code: "unanswered",
        status: Status::Degraded,
        problem: "questions that have failed, so a failure may be unseen",
        action: "ask again; if this lasts, see the load and the logs of these brokers",
        find: |seen| {
            let failed = unanswered(seen).filter(|one| one.may_hide_failure());
            let is_asked =
                seen.store.as_deref() == Some("quorum") && !seen.lacks_permission && has_controller(seen);
            let voters = (is_asked && seen.voters.is_empty()).then(|| "the voters".to_owned());
            any(voters.into_iter().chain(failed.map(Unanswered::to_string)))
        },
    },
    Rule {
        code: "records_lost",
        status: Status::Healthy,
        problem: "records that a disk has lost, and that no other replica has supplied",
        action: "produce them again, or restore them from a backup; the partition's folder keeps damaged bytes as *.damaged",
        find: |seen| missing_offsets(seen, |missing| missing.is_lost),
    },
    // Only a restart ends this reason, so a rolling restart must not wait for it.
    Rule {
        code: "tasks_panicked",
        status: Status::Healthy,
        problem: "brokers on which a task has panicked, so some of their work may have stopped",
        action: "report the log's lines with `panicked` as a bug, and restart these brokers one at a time",
        find: |seen| {
            let affected = seen.panic_counts.iter().filter(|(_, count)| *count > 0);
            any(affected.map(|(id, count)| format!("{id} ({count} since its start)")))
        },
    },
    // These reasons about mirrors are notes. A partition whose copy has failed for a minute is also `work_stalled`.
    Rule {
        code: "mirrors_stopped",
        status: Status::Healthy,
        problem: "mirrors that cannot continue without losing records, and wait for a decision",
        action: "`ringlog mirror status` has the cause; `ringlog mirror resume --truncate` follows the source, and \
                 `ringlog mirror failover` keeps the records here",
        find: |seen| any(mirrors::stopped(&seen.links)),
    },
    Rule {
        code: "mirror_stray_writes",
        status: Status::Healthy,
        problem: "promoted topics whose source has records that this cluster lacks",
        action: "`ringlog mirror status` has the offsets; a producer still writes to the source, or the records never arrived before a \
                 failover",
        find: |seen| any(mirrors::stray_writes(&seen.links)),
    },
    Rule {
        code: "mirror_problems",
        status: Status::Healthy,
        problem: "links that cannot copy everything now",
        action: "`ringlog mirror status` has the causes and the remedies",
        find: |seen| any(mirrors::troubled(&seen.links)),
    },
    Rule {
        code: "mirrors_behind",
        status: Status::Healthy,
        problem: "links that are more than 5 minutes behind their source, so a failover would lose that much",
        action: "wait for a first copy, resume a paused link, or raise its limit with `ringlog mirror alter --throttle`",
        find: |seen| any(mirrors::behind(&seen.links)),
    },
    Rule {
        code: "log_dirs_low",
        status: Status::Healthy,
        problem: "log directories with less than a tenth free",
        action: "add space or shorten a retention; `ringlog topic list --sort size` shows the largest topics",
        find: |seen| directories(seen, Directory::is_low),
    },
    Rule {
        code: "internal_topics_unreplicated",
        status: Status::Healthy,
        problem: "internal topics with one replica, whose groups or transactions fail with one broker",
        action: "ringlog adds replicas by itself, up to each topic's property (`ringlog cluster balance`); otherwise \
                 use `ringlog reassign --topic TOPIC --replication-factor N`",
        find: |seen| {
            let is_exposed = |topic: &&Topic| {
                seen.live_brokers.len() > 1 && topic.is_internal && topic.replication_factor() == Some(1)
            };
            any(seen
                .topics
                .iter()
                .filter(is_exposed)
                .map(|topic| topic.name.clone()))
        },
    },
    // Unlike two voters, one voter is a choice, as one replica is.
    Rule {
        code: "only_voter",
        status: Status::Healthy,
        problem: "the metadata quorum has one voter, whose loss stops all brokers",
        action: "make two more nodes voters with `ringlog cluster add-voter ID@HOST:PORT`",
        find: |seen| match seen.voters[..] {
            [only] if seen.live_brokers.len() > 1 => Some(vec![only.to_string()]),
            _ => None,
        },
    },
    Rule {
        code: "not_checked",
        status: Status::Healthy,
        problem: "facts that are not checked",
        action: "finish an upgrade, allow DESCRIBE_CONFIGS on the cluster, or ask again",
        find: |seen| {
            // Kafka has none of these facts.
            let asked = unanswered(seen).filter(|_| seen.metadata_log != MetadataLog::Unknown);
            any(asked
                .filter(|one| !one.may_hide_failure())
                .map(Unanswered::to_string))
        },
    },
    Rule {
        code: "not_permitted",
        status: Status::Healthy,
        problem: "this user may not see everything: some topics, disks, voters or min.insync.replicas are not checked",
        action: "allow DESCRIBE on the cluster, and DESCRIBE and DESCRIBE_CONFIGS on all topics",
        find: |seen| seen.may_lack_topics().then(Vec::new),
    },
];

/// Without a majority or a store, nobody can replace a controller that has died, so the brokers still name it.
pub(super) fn has_controller(seen: &Observation) -> bool {
    let is_gone =
        |id| refusal(seen).is_some() && (seen.is_unreachable(id) || !seen.live_brokers.contains(&id));
    seen.controller.is_some_and(|id| !is_gone(id))
}

fn refusal(seen: &Observation) -> Option<String> {
    match &seen.metadata_log {
        MetadataLog::Refusing { reason, .. } => Some(reason.clone()),
        MetadataLog::Writable | MetadataLog::Unknown => None,
    }
}

/// The brokers that are down, including brokers that only the replicas of a partition name: older clusters do
/// not list fenced brokers.
fn down_brokers(seen: &Observation) -> BTreeSet<i32> {
    let partitions = seen.topics.iter().flat_map(|topic| &topic.partitions);
    let replicas = partitions.flat_map(|partition| &partition.replicas);
    let named = replicas.chain(&seen.fenced_brokers);
    named
        .filter(|id| !seen.live_brokers.contains(id) && !seen.is_retired(**id))
        .copied()
        .lean_collect()
}

pub(super) fn partitions(
    seen: &Observation,
    has_problem: impl Fn(&Topic, &Partition) -> bool,
) -> Option<Vec<String>> {
    let topics = seen.topics.iter();
    let all = topics.flat_map(|topic| topic.partitions.iter().map(move |partition| (topic, partition)));
    let mut found: Vec<_> = all
        .filter(|(topic, partition)| has_problem(topic, partition))
        .collect();
    // A reader sees only the first ones, and knows the own topics best.
    found.lean_sort_by_key(|(topic, _)| topic.is_internal);
    any(found
        .iter()
        .map(|(topic, partition)| format!("{}-{}", topic.name, partition.index)))
}

fn counted_partitions(count: usize) -> Option<Vec<String>> {
    let plural = if count == 1 { "" } else { "s" };
    (count > 0).then(|| vec![format!("{count} partition{plural}")])
}

/// A broker that is decommissioned and empty may be stopping.
fn unanswered(seen: &Observation) -> impl Iterator<Item = &Unanswered> {
    seen.unanswered.iter().filter(|one| !seen.is_retired(one.broker))
}

fn missing_offsets(seen: &Observation, is_meant: impl Fn(&MissingOffsets) -> bool) -> Option<Vec<String>> {
    let found = seen
        .missing_offsets
        .iter()
        .filter(|(_, missing)| is_meant(missing));
    any(found.map(|(broker, missing)| {
        let (first, last) = (missing.first_offset, missing.last_offset);
        format!(
            "{}-{} on broker {broker} (offsets {first} to {last})",
            missing.topic, missing.partition
        )
    }))
}

fn stalled_work(broker: i32, stall: &StalledWork) -> String {
    let offset = stall
        .offset
        .map(|offset| format!(" at offset {offset}"))
        .unwrap_or_default();
    format!(
        "{} of {}-{} on broker {broker}{offset} ({})",
        stall.work, stall.topic, stall.partition, stall.cause
    )
}

fn directories(seen: &Observation, has_problem: impl Fn(&Directory) -> bool) -> Option<Vec<String>> {
    let found = seen.directories.iter().filter(|dir| has_problem(dir));
    any(found.map(|dir| format!("{} on broker {}", dir.path, dir.broker)))
}

fn any(subjects: impl Iterator<Item = String>) -> Option<Vec<String>> {
    Some(subjects.collect::<Vec<_>>()).filter(|subjects| !subjects.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an outage passes for a warning, because the first reason decides.
    #[test]
    fn the_worst_rules_come_first() {
        assert!(RULES.is_sorted_by(|one, next| one.status >= next.status));
    }
}
