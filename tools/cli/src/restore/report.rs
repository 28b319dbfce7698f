//! Tells what a restore brings back and what may be lost, as text and as JSON.

use std::collections::BTreeSet;

use operations::listed;
use serde_json::{Value, json};
use tiered::format::backup::SavedRecords;
use types::LeanCollect;

use super::apply::Outcome;
use super::offsets::{PlannedOffsets, Rewind};
use super::partition::Uploaded;
use super::plan::{Action, Mode, Plan, PlannedCluster, PlannedTopic};
use super::settings::{is_of_one_broker, resource_name};
use super::topic::OldTopic;
use crate::output::{Table, number, time};

/// The text names this many damaged objects of a partition. The JSON has all.
const FAULTS_SHOWN_MAX: usize = 3;

pub fn plan_text(plan: &Plan) -> String {
    let source = &plan.source;
    let mut lines = vec![match source.saved_ms {
        _ if source.is_destination => format!("cluster {}, which has deleted the topic", source.cluster_id),
        Some(saved_ms) => format!(
            "cluster {}, last backup of its metadata: {}",
            source.cluster_id,
            time::format(saved_ms)
        ),
        None => format!("cluster {}, without a backup of its metadata", source.cluster_id),
    }];
    let table = partitions(plan);
    if !table.is_empty() {
        lines.push(table.to_string().trim_end().to_owned());
    }
    if let Some(whole) = &plan.cluster {
        let [configs, groups, quotas, acls] = counts(plan, whole);
        lines.push(format!(
            "also restored: configs ({configs}), groups with their offsets ({groups}), quotas ({quotas}), ACLs ({acls})"
        ));
        lines.extend(offsets_text(&whole.offsets));
    }
    let sections = [
        ("damaged:", faults(plan)),
        ("may be lost:", losses(plan)),
        ("note:", notes(plan)),
    ];
    for (title, texts) in sections.into_iter().filter(|(_, texts)| !texts.is_empty()) {
        lines.push(title.to_owned());
        lines.extend(texts.iter().map(|text| format!("  - {text}")));
    }
    lines.join("\n")
}

pub fn outcome_text(outcome: &Outcome) -> String {
    let (restored, empty, kept) = (outcome.restored_count, outcome.empty_count, outcome.kept_count);
    let mut lines = vec![format!(
        "topics: {restored} restored, {empty} created empty, {kept} there already"
    )];
    if outcome.settings.clamped_count > 0 {
        lines.push(format!(
            "offsets of groups moved back to the end of their partition: {}",
            outcome.settings.clamped_count
        ));
    }
    if let Some(why) = &outcome.not_ready {
        lines.push(format!(
            "some leaders still load their partitions from the bucket; their logs tell of any failure ({why})"
        ));
    }
    lines.extend(
        outcome
            .settings
            .failures
            .iter()
            .chain(&outcome.drill_failures)
            .map(|failure| format!("not restored: {failure}")),
    );
    lines.join("\n")
}

/// The report as JSON. Without an outcome, it describes a dry run.
pub fn json(plan: &Plan, outcome: Option<&Outcome>) -> Value {
    let [configs, groups, quotas, acls] = plan.cluster.as_ref().map_or([0; 4], |whole| counts(plan, whole));
    let offsets = plan.cluster.as_ref().map(|whole| &whole.offsets);
    let rewind = offsets.and_then(|offsets| offsets.rewind.as_ref());
    json!({
        "from_cluster": plan.source.cluster_id,
        "backup_time": plan.source.saved_ms.map(time::format),
        "dry_run": outcome.is_none(),
        "drill": plan.mode == Mode::Drill,
        "last_write_time": plan.last_write_ms.map(time::format),
        "partitions": partitions(plan).to_json(),
        "damaged": examined(plan).filter(|(_, partition)| partition.damage.needs_repair()).map(|(topic, partition)| json!({
            "topic": topic.saved.name,
            "partition": partition.index,
            "faults": partition.damage.faults,
            "lost_offsets": Vec::from_iter(partition.damage.lost.iter().map(|lost| [lost.start.0, lost.end.0 - 1])),
        })).collect::<Value>(),
        "configs": configs,
        "groups": groups,
        "offsets_time": offsets.and_then(PlannedOffsets::saved_ms).map(time::format),
        "rewound_groups": Vec::from_iter(rewind.into_iter().flat_map(|rewind| &rewind.groups)),
        "offsets_held_back_by": rewind.and_then(|rewind| rewind.held_back_by.as_ref()),
        "quotas": quotas,
        "acls": acls,
        "may_be_lost": losses(plan),
        "notes": notes(plan),
        "result": outcome.map(|outcome| json!({
            "restored": outcome.restored_count,
            "created_empty": outcome.empty_count,
            "kept": outcome.kept_count,
            "clamped_offsets": outcome.settings.clamped_count,
            "serving": outcome.not_ready.is_none(),
            "failures": Vec::from_iter(outcome.settings.failures.iter().chain(&outcome.drill_failures)),
        })),
    })
}

/// Tells from which time the groups' offsets are, and why. `None` without offsets.
fn offsets_text(offsets: &PlannedOffsets) -> Option<String> {
    let newest = time::format(offsets.newest_ms?);
    let Some(Rewind {
        groups,
        safe_ms,
        held_back_by: Some(partition),
    }) = &offsets.rewind
    else {
        return Some(format!("offsets of groups: the newest, saved at {newest}"));
    };
    let groups = listed("group", &Vec::from_iter(groups));
    let target = match safe_ms.map(time::format) {
        Some(time) => format!(
            "those of {time}, because {partition} is not known to be whole up to a later backup. Where a group had none, it begins at \
             the log start"
        ),
        None => format!(
            "the log start, because {partition} is not known to be whole up to any of their backups (releases up to 0.7.0 do not \
             record that)"
        ),
    };
    Some(format!(
        "offsets of {groups}: moved back to {target}. --newest-offsets takes those of {newest}, and may skip input whose results are lost"
    ))
}

fn partitions(plan: &Plan) -> Table {
    let columns = [
        "topic",
        "partition",
        "replicas",
        "action",
        "start",
        "end",
        "size",
        "last_record",
    ];
    let mut table = Table::new(columns).with_unit(&["size"], number::bytes);
    for topic in &plan.topics {
        let saved = &topic.old.saved;
        let action = match (&topic.action, saved.records) {
            (Action::Keep(_), _) => "keep",
            (Action::CreateEmpty, _) => "create empty",
            (Action::Restore, SavedRecords::Compacted) => "download",
            (Action::Restore, _) => "attach",
        };
        for index in 0..saved.partition_count {
            let uploaded = topic
                .old
                .partition(index)
                .filter(|_| saved.records != SavedRecords::None);
            table.row([
                json!(saved.name),
                json!(index),
                json!(topic.replication_factor),
                json!(action),
                json!(uploaded.map_or(0, |uploaded| uploaded.start.0)),
                json!(uploaded.map_or(0, |uploaded| uploaded.end.0)),
                json!(uploaded.map_or(0, |uploaded| uploaded.size_bytes)),
                json!(
                    uploaded
                        .and_then(|uploaded| uploaded.last_record_ms)
                        .map(time::format)
                ),
            ]);
        }
    }
    table
}

/// Configs, groups, quotas and ACLs.
fn counts(plan: &Plan, whole: &PlannedCluster) -> [usize; 4] {
    let metadata = &plan.source.metadata;
    let configs = metadata
        .configs
        .iter()
        .filter(|configs| !is_of_one_broker(configs));
    let groups: BTreeSet<&String> = whole
        .offsets
        .backups()
        .flat_map(|backup| backup.groups.keys())
        .lean_collect();
    [
        configs.map(|configs| configs.values.len()).sum(),
        groups.len(),
        metadata.quotas.len(),
        restored_acl_count(plan),
    ]
}

fn restored_acl_count(plan: &Plan) -> usize {
    match &plan.cluster {
        Some(whole) if !whole.is_without_acls => plan.source.metadata.acls.len(),
        _ => 0,
    }
}

/// The partitions whose objects this restore is about. Those of a topic that is kept belong to the new cluster.
fn examined(plan: &Plan) -> impl Iterator<Item = (&OldTopic, &Uploaded)> {
    let restored = plan.topics.iter().filter(|topic| topic.action == Action::Restore);
    let topics = restored.map(|topic| &topic.old).chain(&plan.damaged);
    topics.flat_map(|topic| topic.uploaded.iter().map(move |partition| (topic, partition)))
}

fn faults(plan: &Plan) -> Vec<String> {
    let mut lines = Vec::new();
    for (topic, partition) in examined(plan) {
        let faults = &partition.damage.faults;
        lines.extend(faults.iter().take(FAULTS_SHOWN_MAX).cloned());
        if let more @ 1.. = faults.len().saturating_sub(FAULTS_SHOWN_MAX) {
            lines.push(format!(
                "{more} more objects of {}-{}",
                topic.saved.name, partition.index
            ));
        }
    }
    lines
}

/// Describes the data loss that the damage in the bucket causes.
fn losses_of_damage(plan: &Plan) -> Vec<String> {
    let mut losses = Vec::new();
    for (
        topic,
        Uploaded {
            index, end, damage, ..
        },
    ) in examined(plan)
    {
        let name = format!("{}-{index}", topic.saved.name);
        let keys = match topic.saved.records {
            SavedRecords::Compacted => ". Their keys may have earlier values, also deleted keys",
            SavedRecords::Tiered | SavedRecords::None => "",
        };
        losses.extend(damage.lost.iter().map(|lost| {
            let (first, last) = (lost.start, lost.end.0 - 1);
            format!("offsets {first} to {last} of {name}: no object has their records, and consumers will skip them{keys}")
        }));
        losses.extend(damage.undecided.iter().map(|first| {
            format!("the transaction from offset {first} of {name}: its outcome is lost, so it is aborted")
        }));
        if damage.is_manifest_lost {
            losses.push(format!(
                "the log start of {name}: deleted records come back if the bucket still has their segment"
            ));
        }
        if damage.has_unlisted {
            losses.push(format!(
                "the segments of {name} from offset {end} on: the manifest lacks them, as during an upload. If it is an old version, \
                 remove it to have it rebuilt"
            ));
        }
    }
    for topic in &plan.topics {
        let name = &topic.old.saved.name;
        let gone = topic.gone.iter();
        losses.extend(
            gone.map(|index| {
                format!("all records of {name}-{index}: it had uploads, but its folder is gone")
            }),
        );
        let others = topic.old.namesakes.iter();
        losses.extend(
            others.map(|other| {
                format!("another topic {name}, with {other}: --topic-id leaves it in the bucket")
            }),
        );
    }
    losses
}

fn losses(plan: &Plan) -> Vec<String> {
    let metadata = &plan.source.metadata;
    let mut losses = vec![
        "the records of each partition after its last record above: they were not uploaded".to_owned(),
        "parts of transactions: each partition ends at its own time, so a committed transaction may be incomplete".to_owned(),
    ];
    losses.extend(losses_of_damage(plan));
    if let Some(topics) = named(plan, |topic| topic.old.saved.records == SavedRecords::None) {
        losses.push(format!(
            "all records of {topics}: neither tiered nor compacted with a backup"
        ));
    }
    if let Some(topics) = named(plan, |topic| topic.old.is_newer) {
        losses.push(format!(
            "the configs of {topics}, and any last partitions without uploads: newer than the backup. Retention is unlimited until you set it"
        ));
    }
    for topic in plan.topics.iter().filter(|topic| !topic.differing.is_empty()) {
        let (names, name) = (listed("config", &topic.differing), &topic.old.saved.name);
        losses.push(format!(
            "{names} of topic {name}: the new cluster has a topic of that name already, which keeps its own values"
        ));
    }
    let damaged = plan.source.damaged.iter();
    losses.extend(damaged.map(|why| {
        format!("the changes in a damaged backup; an earlier one is used if it can be read ({why})")
    }));
    let Some(whole) = &plan.cluster else {
        losses.push(match plan.source.is_destination {
            true => "the offsets of groups: they were deleted with the topic. Set them with `ringlog group reset-offsets`",
            false => "the offsets of groups, and the topic's ACLs: only `ringlog cluster restore` restores them",
        }
        .to_owned());
        return losses;
    };
    if !whole.left_out.is_empty() {
        let topics = listed("topic", &whole.left_out);
        losses.push(format!(
            "{topics}, with the offsets of groups there: left out by --without-topic"
        ));
    }
    if !whole.offsets.replaced.is_empty() {
        let topics = listed("topic", &whole.offsets.replaced);
        losses.push(format!(
            "the offsets of groups in {topics}: they were saved for another topic of that name"
        ));
    }
    if plan.source.saved_ms.is_none() {
        losses.push("all configs, quotas and ACLs, and all topics without uploads: no backup of the metadata can be read".to_owned());
    }
    losses.push("offsets, configs, quotas and ACLs that changed after their last backup: groups may read records again".to_owned());
    if whole.offsets.may_skip_input {
        losses.push(
            "the results of input that groups have read: with --newest-offsets, nothing writes them again"
                .to_owned(),
        );
    }
    if !metadata.users.is_empty() {
        let users = listed("user", &metadata.users);
        losses.push(format!(
            "the passwords of {users}, and all delegation tokens: set passwords with `ringlog user create`"
        ));
    }
    for configs in &metadata.configs {
        let unused = configs.values.keys().filter(|_| is_of_one_broker(configs));
        let names: Vec<&String> = configs.omitted.iter().chain(unused).collect();
        if !names.is_empty() {
            let (names, resource) = (listed("config", &names), resource_name(configs));
            losses.push(format!(
                "{names} of {resource}: secrets and the configs of single brokers are not restored"
            ));
        }
    }
    if whole.is_without_acls && !metadata.acls.is_empty() {
        losses.push(format!(
            "all {} ACLs: --without-acls leaves them out. Without an authorizer, every client may do everything",
            metadata.acls.len()
        ));
    }
    losses
}

fn notes(plan: &Plan) -> Vec<String> {
    let mut notes = vec![match (plan.mode, &plan.cluster) {
        (Mode::Drill, _) => "this is a drill: the bucket is only read, and the old cluster goes on. Keep its clients away from this one",
        (Mode::Real, Some(_)) => "the old cluster can never write to the bucket again; keep clients away from the new one until the restore has ended",
        (Mode::Real, None) if plan.source.is_destination => "the topic gets a new id, and the ACLs that its name has now",
        (Mode::Real, None) => "the topic's objects belong to the new cluster from now on; the old one can never upload to them again",
    }
    .to_owned()];
    if let Some(age_s) = plan.recent_write_s() {
        notes.push(format!(
            "the old cluster wrote to the bucket {age_s} s ago, and may still run: stop it first, or test the restore with --drill"
        ));
    }
    notes.push(
        "the offsets from each partition's end on will be given again, to other records. An application that stores its own offsets, \
         as Flink, Spark and some sinks do, must move them back to that end: otherwise it skips new records, or takes them for duplicates"
            .to_owned(),
    );
    if examined(plan).any(|(_, partition)| partition.damage.needs_repair()) {
        notes.push(match plan.mode {
            Mode::Real => "the damaged objects are rebuilt from the segments. If you have copies of them, put them back first",
            Mode::Drill => "a drill leaves out the topics with damaged objects. A real restore rebuilds these from the segments",
        }
        .to_owned());
    }
    if restored_acl_count(plan) > 0 {
        notes.push(
            "the ACLs come first, and may lock you out: create the users (`ringlog user create`), and name your own in the brokers' super.users"
                .to_owned(),
        );
    }
    let kept = Vec::from_iter(plan.source.metadata.kept_topics.iter().map(|kept| &kept.folder));
    if plan.cluster.is_some() && !kept.is_empty() {
        notes.push(format!(
            "deleted topics stay deleted, and `ringlog topic restore` brings one back. Only the old cluster would erase their objects: \
             remove {} when you no longer need them",
            listed("folder", &kept)
        ));
    }
    let is_restored = |topic: &PlannedTopic| matches!(topic.action, Action::Keep(Some(_)));
    if plan.cluster.is_some() && plan.topics.iter().any(is_restored) {
        notes.push(
            "this repeats a restore: configs of brokers and groups, quotas and ACLs that you have changed since get their old values again"
                .to_owned(),
        );
    }
    let is_taken = |topic: &PlannedTopic| {
        let own = topic.old.restored().map_or(0, |restored| restored.generation);
        plan.mode == Mode::Real
            && topic.action == Action::Restore
            && topic
                .old
                .uploaded
                .iter()
                .any(|uploaded| uploaded.writer.generation > own)
    };
    if let Some(topics) = named(plan, is_taken) {
        notes.push(format!(
            "an earlier restore has taken {topics}: if that was into another cluster, its uploads stop"
        ));
    }
    if let Some(topics) = named(plan, |topic| {
        topic.replication_factor < topic.old.saved.replication_factor && !topic.old.is_newer
    }) {
        notes.push(format!("fewer replicas than before: {topics}"));
    }
    notes.push(match plan.mode {
        Mode::Real => "retention applies as soon as a topic is restored, also to records that have expired meanwhile",
        Mode::Drill => "the old cluster's retention goes on removing the oldest records of tiered topics",
    }
    .to_owned());
    notes
}

/// The names of some topics. `None` if there is none.
fn named(plan: &Plan, is_named: impl Fn(&PlannedTopic) -> bool) -> Option<String> {
    let topics = plan.topics.iter().filter(|topic| is_named(topic));
    let names: Vec<&String> = topics.map(|topic| &topic.old.saved.name).collect();
    (!names.is_empty()).then(|| listed("topic", &names))
}
