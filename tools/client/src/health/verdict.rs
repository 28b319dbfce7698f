//! The verdict on a cluster: whether it is healthy, why not, and what to do. It follows from an [`Observation`] alone.

use serde_json::{Value, json};

use super::{MirrorLag, Note, Observation, reasons};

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
    /// Clients are served, but something has failed or is unknown. Do not stop another broker.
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
        let reasons = reasons::all(seen);
        Verdict {
            status: reasons.first().map_or(Status::Healthy, |worst| worst.status),
            reasons,
            mirrors: seen.links.iter().map(MirrorLag::of).collect(),
            notes: Note::all(seen),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use config::{MirrorLink, MirrorPhase};
    use mirror::{GroupsStatus, LinkStatus, Problem, ProblemKind, State, StrayWrite, TopicStatus};
    use net::damage::MissingOffsets;
    use net::stalls::StalledWork;
    use types::{Offset, PartitionId};

    use super::super::{Directory, Fact, MetadataLog, NoAnswer, Unanswered};
    use super::*;
    use crate::{Partition, Topic};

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
            min_insync_replicas: [("t".to_owned(), config::MinInsync::Set(2))].into(),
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

    /// Breaks in production: the operator learns from an outage that the quorum tolerated no failure.
    #[test]
    fn a_quorum_that_tolerates_no_failure_is_named() {
        let with = |voters: &[i32]| verdict(|seen| seen.voters = voters.to_vec());
        assert_eq!(with(&[1, 2, 3]), "healthy");
        assert_eq!(with(&[1, 2]), "degraded two_voters[1,2]");
        assert_eq!(with(&[1]), "healthy only_voter[1]");
    }

    /// Breaks in production: a timeout hides a damaged replica, or Kafka and old brokers are never healthy.
    #[test]
    fn a_question_without_an_answer_is_named() {
        let with = |log: MetadataLog, fact, cause| {
            verdict(|seen| {
                seen.metadata_log = log;
                seen.unanswered = vec![Unanswered {
                    broker: 2,
                    fact,
                    cause,
                }];
            })
        };
        let failed = || NoAnswer::Failed("timeout".to_owned());
        assert_eq!(
            with(MetadataLog::Writable, Fact::Damage, failed()),
            "degraded unanswered[damaged replicas on broker 2 (timeout)]"
        );
        assert_eq!(
            with(MetadataLog::Writable, Fact::Panics, failed()),
            "healthy not_checked[panics on broker 2 (timeout)]"
        );
        assert_eq!(
            with(MetadataLog::Writable, Fact::Stalls, NoAnswer::UnknownQuestion),
            "healthy not_checked[stalled work on broker 2 (its version does not tell)]"
        );
        assert_eq!(
            with(MetadataLog::Unknown, Fact::Stalls, NoAnswer::UnknownQuestion),
            "healthy"
        );
        assert_eq!(
            verdict(|seen| seen.store = Some("quorum".to_owned())),
            "degraded unanswered[the voters]"
        );
    }

    /// Breaks in production: the monitoring's user sees one team's topics, and calls the cluster healthy during another team's outage.
    #[test]
    fn topics_that_the_user_may_not_describe_count() {
        let with = |unavailable_partition_count, under_replicated_partition_count| {
            verdict(|seen| {
                seen.hidden = net::hidden_topics::HiddenTopics {
                    topic_count: 1,
                    unavailable_partition_count,
                    under_replicated_partition_count,
                }
            })
        };
        assert_eq!(with(0, 0), "healthy not_permitted[]");
        assert_eq!(
            with(0, 2),
            "degraded hidden_partitions_under_replicated[2 partitions] not_permitted[]"
        );
        assert_eq!(
            with(1, 0),
            "unavailable hidden_partitions_unavailable[1 partition] not_permitted[]"
        );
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

    /// Breaks in production: deleted keys stay or a move never ends, and the cluster passes for healthy.
    #[test]
    fn stalled_work_is_named_with_its_place_and_cause() {
        let with = |work: &str, offset| {
            let stall = StalledWork {
                work: work.to_owned(),
                topic: "t".to_owned(),
                partition: 0,
                offset,
                cause: "denied".to_owned(),
            };
            verdict(|seen| seen.stalls = vec![(2, stall)])
        };
        assert_eq!(
            with("compaction", Some(7)),
            "degraded work_stalled[compaction of t-0 on broker 2 at offset 7 (denied)]"
        );
        assert_eq!(
            with("move", None),
            "degraded work_stalled[move of t-0 on broker 2 (denied)]"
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

    /// Breaks in production: each restart of a source degrades its standby, or the health says nothing of a diverged standby.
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
