//! The rules of the checks: how each problem is found, and what to do about it. A rule judges only the facts that are known.

use std::collections::BTreeSet;

use config::{Check, Finding, IN_SYNC_COUNT, REPLICA_COUNT};
use kafka_protocol::messages::describe_acls_response::DescribeAclsResource;
use types::{LeanCollect, PatternType, ResourceType};

use super::facts::{Facts, Guarantees};
use crate::{ClientQuota, Topic, Verdict};

/// The limit that docs/operate/machine-settings.md advises.
const OPEN_FILES_MIN: u64 = 100_000;

pub(super) fn all(facts: &Facts) -> Vec<Finding> {
    let rules: [fn(&Facts) -> Vec<Finding>; 6] = [health, brokers, cluster, topics, restarts, access];
    rules.iter().flat_map(|rule| rule(facts)).collect()
}

/// Every reason and note of `cluster health`, under the check that it belongs to.
fn health(facts: &Facts) -> Vec<Finding> {
    let verdict = Verdict::of(&facts.seen);
    let reasons = verdict.reasons.into_iter();
    let reasons = reasons.map(|reason| {
        (
            reason.code,
            reason.problem.to_owned(),
            reason.action,
            reason.subjects,
        )
    });
    let notes = verdict.notes.into_iter();
    let notes = notes.map(|note| (note.kind, note.message, note.action, note.partitions));
    let findings = reasons
        .chain(notes)
        .filter_map(|(code, problem, action, subjects)| {
            let check = match code {
                // The checks that these concern find them by themselves.
                "not_permitted" | "not_checked" | "unanswered" => return None,
                "settings_differ" | "internal_topics_unreplicated" | "two_voters" | "only_voter" => {
                    return None;
                }
                "log_dirs_offline" | "log_dirs_full" | "log_dirs_low" => Check::Disks,
                "rack_loss" => Check::Zones,
                "voters_silent" | "voters_moved" => Check::Quorum,
                "bucket_not_writable" | "uploads_late" | "backups_late" => Check::Backup,
                _ => Check::Health,
            };
            Some(Finding {
                subjects,
                ..check.finding(code, &problem, action)
            })
        });
    findings.collect()
}

/// The settings and the machine of each broker.
fn brokers(facts: &Facts) -> Vec<Finding> {
    let mut found = Vec::new();
    for (id, setup) in facts.known_setups() {
        let low_limit = setup.open_files_max.filter(|limit| *limit < OPEN_FILES_MIN);
        let of_machine = [
            Check::Machines
                .finding(
                    "few_open_files",
                    "brokers that may open fewer than 100,000 files",
                    "raise the hard limit (systemd: LimitNOFILE=, Docker: --ulimit nofile=, a shell: ulimit -Hn), and restart them",
                )
                .of_any(low_limit.map(|limit| limit.to_string())),
            Check::Machines
                .finding(
                    "old_kernel",
                    "brokers whose kernel may not report a failed write to the disk",
                    "use Linux 6.1 or later",
                )
                .only_if(setup.has_unsafe_kernel == Some(true)),
            Check::Disks
                .finding(
                    "directories_in_memory",
                    "directories on tmpfs, whose records a reboot loses",
                    "put log.dirs and ringlog.journal.dir on a disk",
                )
                .of_any(setup.directories_in_memory.iter().cloned()),
        ];
        let own = setup
            .findings
            .iter()
            .cloned()
            .chain(of_machine.into_iter().flatten());
        found.extend(own.map(|finding| Finding {
            subjects: match finding.subjects.is_empty() {
                true => vec![format!("broker {id}")],
                false => Vec::from_iter(finding.subjects.iter().map(|one| format!("{one} on broker {id}"))),
            },
            ..finding
        }));
    }
    found
}

/// The numbers of brokers, racks and voters, and the settings that must agree.
fn cluster(facts: &Facts) -> Vec<Finding> {
    let racks = facts
        .staying_brokers()
        .filter_map(|broker| broker.rack.as_deref());
    let racks: BTreeSet<&str> = racks.lean_collect();
    let seen = &facts.seen;
    let is_embedded = seen.store.as_deref() == Some("embedded");
    let down_voters = seen
        .voters
        .iter()
        .filter(|id| seen.fenced_brokers.contains(id) || seen.is_unreachable(**id));
    let differences = facts
        .settings
        .iter()
        .flat_map(|comparison| &comparison.differences);
    let found = [
        Check::Replicas
            .finding(
                "few_brokers",
                "the cluster has fewer than three brokers, so no topic can have three replicas",
                "add brokers",
            )
            .only_if(facts.staying_brokers().count() < REPLICA_COUNT),
        Check::Zones
            .finding(
                "few_racks",
                "the brokers are in fewer than three racks",
                "run brokers in three zones, and give each its zone as broker.rack",
            )
            .only_if(racks.len() < REPLICA_COUNT),
        Check::Quorum
            .finding(
                "embedded_store",
                "only one broker has the metadata",
                "move it to a quorum of three brokers, to etcd or to ZooKeeper, with `ringlog cluster move-store`",
            )
            .only_if(is_embedded),
        Check::Quorum
            .finding(
                "few_voters",
                "the metadata quorum has fewer than three voters, so it tolerates no failure",
                "add voters with `ringlog cluster add-voter`",
            )
            .only_if(!is_embedded && (1..REPLICA_COUNT).contains(&seen.voters.len())),
        Check::Quorum
            .finding("voters_down", "voters that are down or do not answer", "start them")
            .of_any(down_voters.map(i32::to_string)),
        Check::Settings
            .finding(
                "settings_differ",
                "settings that must agree, and differ",
                "give all brokers the same value; `ringlog config diff` lists all differences",
            )
            .of_any(differences.map(ToString::to_string)),
    ];
    found.into_iter().flatten().collect()
}

fn topics(facts: &Facts) -> Vec<Finding> {
    let seen = &facts.seen;
    // A replica that a reassignment is still adding is no copy yet.
    let replica_count = |topic: &Topic| {
        let partitions = topic.partitions.iter();
        let counts =
            partitions.map(|partition| seen.added_replicas.original_replicas(topic, partition).count());
        counts.min().unwrap_or(0)
    };
    let short = seen
        .topics
        .iter()
        .filter(|topic| replica_count(topic) < REPLICA_COUNT);
    let with = |is_weak: &dyn Fn(&Topic, &Guarantees) -> bool| {
        let weak = seen.topics.iter().filter(|topic| {
            let found = facts
                .guarantees
                .as_ref()
                .ok()
                .and_then(|all| all.get(&topic.name));
            matches!(found, Some(Ok(guarantees)) if is_weak(topic, guarantees))
        });
        Vec::from_iter(weak.map(|topic| topic.name.clone()))
    };
    let local = facts
        .known_setups()
        .flat_map(|(_, setup)| setup.local_topics.iter().flatten());
    let local: BTreeSet<&String> = local.lean_collect();
    let found = [
        Check::Replicas
            .finding(
                "few_replicas",
                "topics with fewer than three replicas",
                "add replicas with `ringlog reassign --topic TOPIC --replication-factor 3`",
            )
            .of_any(short.map(|topic| topic.name.clone())),
        Check::Guarantees
            .finding(
                "one_copy_acknowledged",
                "topics in which acks=all can acknowledge a record that only one broker has",
                "give them three replicas, and remove a min.insync.replicas below 2 from them and from the brokers",
            )
            .of_any(with(&|topic, guarantees| {
                guarantees.min_insync_replicas.required(replica_count(topic)) < IN_SYNC_COUNT
            })),
        Check::Guarantees
            .finding(
                "unclean_elections",
                "topics in which a replica without all acknowledged records may become the leader",
                "remove unclean.leader.election.enable from them and from the brokers",
            )
            .of_any(with(&|_, guarantees| guarantees.has_unclean_elections)),
        Check::Guarantees
            .finding(
                "not_fsynced",
                "topics that acknowledge records without an fsync",
                "remove ringlog.durability from them and from the brokers",
            )
            .of_any(with(&|_, guarantees| !guarantees.is_fsynced)),
        Check::Backup
            .finding(
                "local_topics",
                "topics whose records never go to the bucket, so that a restore creates them empty",
                "set remote.storage.enable=true, or ringlog.remote.backup=true for a compacted topic",
            )
            .of_any(local.into_iter().cloned()),
    ];
    found.into_iter().flatten().collect()
}

/// The costs that `cluster may-stop` names for each broker and voter.
fn restarts(facts: &Facts) -> Vec<Finding> {
    let mut found = Vec::new();
    for check in facts.stops.iter().flatten() {
        for cost in check.costs() {
            let count = cost.partitions.len() + cost.unnamed_partitions;
            let partitions = match (cost.partitions.first(), count) {
                (_, 0) => String::new(),
                (None, _) => format!(" ({count} not listed)"),
                (Some(only), 1) => format!(" ({only})"),
                (Some(first), _) => format!(" ({first} and {} more)", count - 1),
            };
            let problem = format!("nodes whose stop has a cost: {}", cost.problem);
            let finding = Check::Restarts.finding(&cost.code, &problem, &cost.action);
            found.extend(finding.of_any(check.nodes.iter().map(|id| format!("node {id}{partitions}"))));
        }
    }
    found
}

/// The ACLs and the quotas.
fn access(facts: &Facts) -> Vec<Finding> {
    let open: BTreeSet<String> = facts.open_acls.iter().flatten().map(resource).lean_collect();
    let is_default =
        |quota: &ClientQuota| quota.key == "producer_byte_rate" && quota.entity.values().all(Option::is_none);
    let found = [
        Check::Authorization
            .finding(
                "open_acls",
                "resources with an ACL that admits User:* or User:ANONYMOUS from any host",
                "replace these ACLs by those of named users; `ringlog acl list --principal PRINCIPAL` shows them",
            )
            .of_any(open),
        Check::Quotas
            .finding(
                "no_default_quota",
                "no default quota limits the producers, so one client can saturate the disks",
                "set one with `ringlog quota set --default-user producer_byte_rate=RATE`",
            )
            .only_if(facts.quotas.as_ref().is_ok_and(|quotas| !quotas.iter().any(is_default))),
    ];
    found.into_iter().flatten().collect()
}

fn resource(acls: &DescribeAclsResource) -> String {
    let kind = ResourceType::from_code(acls.resource_type).map_or("resource", ResourceType::name);
    let is_prefix = acls.pattern_type == PatternType::Prefixed.code();
    let suffix = if is_prefix { "*" } else { "" };
    format!(
        "{} {}{suffix}",
        kind.to_ascii_lowercase(),
        acls.resource_name.as_str()
    )
}
