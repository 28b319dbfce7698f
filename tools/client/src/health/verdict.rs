//! The verdict on a cluster: whether it is healthy, why not, and what to do. It follows from an [`Observation`] alone.

use std::collections::BTreeSet;

use net::damage::MissingOffsets;
use net::tiers::Bucket;
use serde_json::{Value, json};
use types::{LeanCollect, LeanSort};

use super::{Directory, MetadataLog, MirrorLag, Note, Observation, mirrors};
use crate::{Partition, Topic};

#[derive(Debug, Clone, PartialEq)]
pub struct Verdict {
    /// The status of the worst reason.
    pub status: Status,
    /// The worst first.
    pub reasons: Vec<Reason>,
    /// One for each link.
    pub mirrors: Vec<MirrorLag>,
    /// About settings, racks and the balancer.
    pub notes: Vec<Note>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    Healthy,
    /// Clients are served, but something has failed. Do not stop another broker.
    Degraded,
    /// Some reads or writes fail.
    Unavailable,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Reason {
    /// A code for programs, which never changes.
    pub code: &'static str,
    /// `Healthy` for a note that does not change the verdict.
    pub status: Status,
    pub problem: &'static str,
    /// Every broker, directory or partition that has the problem. Empty if it is one of the whole cluster.
    pub subjects: Vec<String>,
    pub action: &'static str,
}

impl Status {
    pub fn name(self) -> &'static str {
        match self {
            Status::Healthy => "healthy",
            Status::Degraded => "degraded",
            Status::Unavailable => "unavailable",
        }
    }
}

impl Verdict {
    /// For `ringlog cluster health --json` and the console.
    pub fn to_json(&self) -> Value {
        let reasons = self.reasons.iter().map(|reason| {
            json!({
                "code": reason.code,
                "status": reason.status.name(),
                "problem": reason.problem,
                "subjects": reason.subjects,
                "action": reason.action,
            })
        });
        let mut object = json!({"status": self.status.name(), "reasons": reasons.collect::<Vec<_>>()});
        object["notes"] = self.notes.iter().map(Note::to_json).collect();
        if !self.mirrors.is_empty() {
            object["mirrors"] = self.mirrors.iter().map(MirrorLag::to_json).collect();
        }
        object
    }

    pub fn of(seen: &Observation) -> Verdict {
        let reasons = RULES.iter().filter_map(|rule| {
            Some(Reason {
                subjects: (rule.find)(seen)?,
                code: rule.code,
                status: rule.status,
                problem: rule.problem,
                action: rule.action(seen),
            })
        });
        let reasons: Vec<Reason> = reasons.collect();
        Verdict {
            status: reasons.first().map_or(Status::Healthy, |worst| worst.status),
            reasons,
            mirrors: seen.links.iter().map(MirrorLag::of).collect(),
            notes: Note::all(seen),
        }
    }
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
        problem: "partitions whose leader has lost their log directory, and which no other replica can take over",
        action: "bring back the directory with its files, and restart the broker; if they are lost, restore them from a backup or the \
                 bucket, or delete the topic and create it again",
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
        action: "see `ringlog cluster quorum`; a voter with a new disk needs `ringlog cluster remove-voter` and `add-voter`",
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
    // All reasons about mirrors are notes. None makes it unsafe to stop a broker, so a rolling restart must not wait for them.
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
        action: "add replicas with `ringlog reassign --topic TOPIC --replication-factor N`; on ringlog, \
                 ringlog.balance=heal adds them by itself",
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
    Rule {
        code: "not_permitted",
        status: Status::Healthy,
        problem: "this user may not see everything: disks, voters or min.insync.replicas are not checked",
        action: "allow DESCRIBE on the cluster, and DESCRIBE and DESCRIBE_CONFIGS on all topics",
        find: |seen| seen.lacks_permission.then(Vec::new),
    },
];

/// Without a majority or a store, nobody can replace a controller that has died, so the brokers still name it.
fn has_controller(seen: &Observation) -> bool {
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

fn directories(seen: &Observation, has_problem: impl Fn(&Directory) -> bool) -> Option<Vec<String>> {
    let found = seen.directories.iter().filter(|dir| has_problem(dir));
    any(found.map(|dir| format!("{} on broker {}", dir.path, dir.broker)))
}

fn any(subjects: impl Iterator<Item = String>) -> Option<Vec<String>> {
    Some(subjects.collect::<Vec<_>>()).filter(|subjects| !subjects.is_empty())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use config::{MirrorLink, MirrorPhase};
    use mirror::{GroupsStatus, LinkStatus, Problem, ProblemKind, State, StrayWrite, TopicStatus};
    use types::{Offset, PartitionId};

    use super::*;

    const GB: u64 = 1_000_000_000;

    /// The verdict after `change` has happened to three healthy brokers with one partition.
    fn after(change: impl FnOnce(&mut Observation)) -> Verdict {
        let partition = Partition {
            index: 0,
            leader: 1,
            leader_epoch: 0,
            replicas: vec![1, 2, 3],
            isr: vec![1, 2, 3],
            offline: Vec::new(),
        };
        let mut seen = Observation {
            controller: Some(1),
            live_brokers: vec![1, 2, 3],
            directories: vec![Directory {
                broker: 1,
                path: "/data".to_owned(),
                is_online: true,
                space: Some((50 * GB, 100 * GB)),
            }],
            topics: vec![Topic {
                name: "t".to_owned(),
                id: uuid::Uuid::nil(),
                is_internal: false,
                partitions: vec![partition],
            }],
            min_insync_replicas: [("t".to_owned(), 2)].into(),
            ..Observation::default()
        };
        change(&mut seen);
        Verdict::of(&seen)
    }

    /// The verdict in one line.
    fn verdict(change: impl FnOnce(&mut Observation)) -> String {
        let verdict = after(change);
        let reasons = verdict.reasons.iter();
        let reasons = reasons.map(|reason| format!(" {}[{}]", reason.code, reason.subjects.join(",")));
        verdict.status.name().to_owned() + &reasons.collect::<String>()
    }

    /// Breaks in production: a rolling restart stops the next broker too early, or an outage passes for a warning.
    #[test]
    fn each_lost_broker_makes_the_verdict_worse() {
        let with = |live: &[i32], leader| {
            verdict(|seen| {
                seen.live_brokers = live.to_vec();
                let partition = &mut seen.topics[0].partitions[0];
                partition.isr.retain(|id| live.contains(id));
                partition.leader = leader;
            })
        };
        assert_eq!(with(&[1, 2, 3], 1), "healthy");
        assert_eq!(with(&[1, 2], 1), "degraded brokers_down[3] under_replicated[t-0]");
        assert_eq!(
            with(&[1], 1),
            "unavailable under_min_isr[t-0] brokers_down[2,3] under_replicated[t-0]"
        );
        assert_eq!(
            with(&[4], -1),
            "unavailable offline_partitions[t-0] brokers_down[1,2,3]"
        );
        assert!(RULES.is_sorted_by(|one, next| one.status >= next.status));
    }

    /// Breaks in production: a rolling restart waits for hours of moves, or stops a broker while a move hides a lagging replica.
    #[test]
    fn only_the_added_replica_of_a_move_may_be_out_of_sync() {
        let with = |isr: &[i32], is_listed: bool| {
            verdict(|seen| {
                seen.live_brokers.push(4);
                let partition = &mut seen.topics[0].partitions[0];
                (partition.replicas, partition.isr) = (vec![1, 2, 4, 3], isr.to_vec());
                if is_listed {
                    seen.added_replicas
                        .0
                        .insert("t".to_owned(), [(0, vec![4])].into());
                }
            })
        };
        assert_eq!(with(&[1, 2, 3], true), "healthy");
        assert_eq!(with(&[1, 2, 3], false), "degraded under_replicated[t-0]");
        assert_eq!(with(&[1, 3, 4], true), "degraded under_replicated[t-0]");
    }

    /// Breaks in production: the cluster counts as unavailable while a partition with one replica moves, although it takes acks=all.
    #[test]
    fn a_move_does_not_raise_the_required_number_of_replicas() {
        let moving = verdict(|seen| {
            seen.topics[0].partitions[0].isr = vec![1];
            let added = [(0, vec![2, 3])].into();
            seen.added_replicas.0.insert("t".to_owned(), added);
        });
        assert_eq!(moving, "healthy");
    }

    /// Breaks in production: a script waits for a broker that was stopped for good, or overlooks one that died half-way.
    #[test]
    fn a_decommissioned_broker_may_be_down_when_it_is_empty() {
        let with = |directories: &[&str], replica_count| {
            verdict(|seen| {
                seen.fenced_brokers = vec![4];
                seen.balancer = Some(balancer::Status {
                    decommissions: vec![balancer::DecommissionStatus {
                        broker: 4,
                        directories: directories.iter().map(|path| (*path).to_owned()).collect(),
                        may_hold_metadata_log: false,
                        is_up: false,
                        replica_count,
                        bytes: 0,
                    }],
                    ..balancer::Status::default()
                });
            })
        };
        assert_eq!(with(&[], 0), "healthy");
        assert_eq!(with(&[], 1), "degraded brokers_down[4]");
        assert_eq!(with(&["/b"], 0), "degraded brokers_down[4]");
    }

    /// Breaks in production: all replicas are in sync, so nobody notices that the next failure will be an outage.
    #[test]
    fn failures_that_no_partition_shows_are_found() {
        let refusing = || MetadataLog::Refusing {
            reason: "full".to_owned(),
            since: Duration::ZERO,
        };
        assert_eq!(
            verdict(|seen| seen.metadata_log = refusing()),
            "degraded metadata_log_not_writable[full]"
        );
        let without_controller = verdict(|seen| (seen.controller, seen.metadata_log) = (None, refusing()));
        assert_eq!(without_controller, "unavailable no_controller[full]");
        let with_dead_controller = verdict(|seen| {
            seen.metadata_log = refusing();
            seen.unreachable_brokers = vec![(1, "refused".to_owned())];
        });
        assert_eq!(
            with_dead_controller,
            "unavailable no_controller[full] brokers_unreachable[1 (refused)]"
        );
        let silent = verdict(|seen| (seen.fenced_brokers, seen.silent_voters) = (vec![4], vec![2, 4]));
        assert_eq!(silent, "degraded brokers_down[4] voters_silent[2]");
        let unreachable = verdict(|seen| seen.unreachable_brokers = vec![(2, "refused".to_owned())]);
        assert_eq!(unreachable, "degraded brokers_unreachable[2 (refused)]");
        let offline = verdict(|seen| seen.directories[0].is_online = false);
        assert_eq!(offline, "degraded log_dirs_offline[/data on broker 1]");
        let full = verdict(|seen| seen.directories[0].space = Some((GB / 10, 100 * GB)));
        assert_eq!(full, "degraded log_dirs_full[/data on broker 1]");
    }

    /// Breaks in production: a broker with an empty disk in place of the old one passes for healthy.
    #[test]
    fn a_leader_without_its_log_directory_is_an_outage() {
        let found = verdict(|seen| seen.topics[0].partitions[0].offline = vec![1]);
        assert_eq!(found, "unavailable leaders_offline[t-0]");
    }

    /// Breaks in production: during an outage, the operator follows advice that fails or never ends.
    #[test]
    fn a_decommission_is_advised_only_where_it_can_work() {
        let advice = |live: &[i32], leader, controller| {
            let found = after(|seen| {
                (seen.live_brokers, seen.controller) = (live.to_vec(), controller);
                seen.topics[0].partitions[0].leader = leader;
            });
            found
                .reasons
                .iter()
                .find(|reason| reason.code == "brokers_down")
                .unwrap()
                .action
        };
        let plain = advice(&[1, 2, 4], 1, Some(1));
        assert!(plain.contains("return, `ringlog cluster decommission ID`") && plain.contains("--drain"));
        let while_moving = after(|seen| {
            seen.live_brokers = vec![1, 2, 4];
            seen.topics[0].partitions[0].replicas.push(4);
            let added = [(0, vec![4])].into();
            seen.added_replicas.0.insert("t".to_owned(), added);
        });
        assert_eq!(while_moving.reasons[0].action, plain);
        assert!(advice(&[1, 2], 1, Some(1)).contains("first add a broker"));
        assert!(advice(&[1, 2, 4], -1, Some(1)).contains("first elect leaders"));
        assert!(!advice(&[1], 1, None).contains("`ringlog"));
    }

    /// Breaks in production: a rolling restart stops the last intact replica, or nobody learns which records are gone.
    #[test]
    fn damage_is_named_with_its_offsets() {
        let with = |is_lost| {
            let missing = MissingOffsets {
                topic: "t".to_owned(),
                partition: 0,
                first_offset: 7,
                last_offset: 19,
                is_lost,
            };
            verdict(|seen| seen.missing_offsets = vec![(2, missing)])
        };
        assert_eq!(
            with(false),
            "degraded replicas_damaged[t-0 on broker 2 (offsets 7 to 19)]"
        );
        assert_eq!(
            with(true),
            "healthy records_lost[t-0 on broker 2 (offsets 7 to 19)]"
        );
    }

    /// A link with one topic, after `change`.
    fn link(change: impl FnOnce(&mut TopicStatus)) -> LinkStatus {
        let mut topic = TopicStatus {
            name: "t".to_owned(),
            state: State::Copying,
            phase: MirrorPhase::Copying,
            partition_count: 1,
            lag_records: 7,
            lag_seconds: 0.5,
            is_partial: false,
            stopped_count: 0,
            problem: None,
            waits_for: None,
            stray_writes: Vec::new(),
            is_in_rollback: false,
            failover: None,
            partitions: Vec::new(),
        };
        change(&mut topic);
        LinkStatus {
            link: MirrorLink {
                name: "old".to_owned(),
                ..MirrorLink::default()
            },
            state: topic.state,
            lag_records: topic.lag_records,
            lag_seconds: topic.lag_seconds,
            is_partial: false,
            problems: Vec::new(),
            topics: vec![topic],
            groups: GroupsStatus::default(),
            omissions: Vec::new(),
        }
    }

    /// Breaks in production: a rolling restart waits for a source that is down, or the health says nothing of a diverged standby.
    #[test]
    fn the_problems_of_mirrors_are_notes() {
        let with = |status: LinkStatus| verdict(|seen| seen.links = vec![status]);
        let failing = |kind| link(|topic| topic.problem = Some(Problem::new(kind, "", "")));
        assert_eq!(with(link(|_| {})), "healthy");
        assert_eq!(
            with(failing(ProblemKind::Diverged)),
            "healthy mirrors_stopped[t of link old]"
        );
        assert_eq!(
            with(failing(ProblemKind::Unreachable)),
            "healthy mirror_problems[old (unreachable)]"
        );
        assert_eq!(
            with(link(|topic| topic.lag_seconds = 301.0)),
            "healthy mirrors_behind[old]"
        );
        let stray = StrayWrite {
            partition: PartitionId(0),
            promoted_at: Offset(5),
            source_end: Offset(6),
        };
        assert_eq!(
            with(link(|topic| topic.stray_writes = vec![stray])),
            "healthy mirror_stray_writes[t of link old]"
        );
    }

    /// Breaks in production: monitoring cannot read the lag, or the JSON of a cluster without links changes.
    #[test]
    fn only_a_cluster_with_links_has_their_lag_in_its_json() {
        assert_eq!(
            after(|_| {}).to_json(),
            json!({"status": "healthy", "reasons": [], "notes": []})
        );
        assert_eq!(
            after(|seen| seen.links = vec![link(|_| {})]).to_json()["mirrors"],
            json!([{"link": "old", "state": "copying", "lag_records": 7, "lag_seconds": 0.5, "is_partial": false}])
        );
    }

    /// Breaks in production: a script waits forever for something that no restart changes.
    #[test]
    fn notes_leave_a_cluster_healthy() {
        let low = verdict(|seen| seen.directories[0].space = Some((9 * GB, 100 * GB)));
        assert_eq!(low, "healthy log_dirs_low[/data on broker 1]");
        assert_eq!(
            verdict(|seen| seen.lacks_permission = true),
            "healthy not_permitted[]"
        );
        let unreplicated = verdict(|seen| {
            seen.topics[0].is_internal = true;
            let partition = &mut seen.topics[0].partitions[0];
            (partition.replicas, partition.isr) = (vec![1], vec![1]);
        });
        assert_eq!(unreplicated, "healthy internal_topics_unreplicated[t]");
    }

    /// Breaks in production: a wrong clock stays unnoticed until a second one makes it the majority.
    #[test]
    fn a_skewed_clock_is_named() {
        let found = verdict(|seen| seen.clock_skews_ms = vec![(1, 0), (2, -90_000)]);
        assert_eq!(found, "degraded clocks_differ[2 (-90 s)]");
    }

    /// Breaks in production: a dropped task stays unnoticed, or it blocks the rolling restart that brings it back.
    #[test]
    fn a_broker_with_a_panic_is_named() {
        let found = verdict(|seen| seen.panic_counts = vec![(1, 0), (2, 3)]);
        assert_eq!(found, "healthy tasks_panicked[2 (3 since its start)]");
    }

    #[test]
    fn an_impaired_broker_is_named_with_its_cause() {
        let found = verdict(|seen| seen.impaired_brokers = vec![(2, "full".to_owned())]);
        assert_eq!(found, "degraded brokers_impaired[2 (full)]");
    }
}
