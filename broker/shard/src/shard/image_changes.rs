//! Applies cluster images: the only place where the partitions of a running shard change.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream;
use metadata::controller::{LeadershipChange, all_report_logs};
use metadata::image::{ClusterImage, Delta, Impairment, PartitionImage, TopicImage};
use node::admission;
use node::log_dirs::Assigned;
use node::log_dirs::ClosedPartition;
use node::log_dirs::{DirIndex, FoundPartitions};
use types::{BrokerId, DirectoryId, PartitionId, ProducerId, TopicIdPartition};

use super::deletion;
use super::directory_reports;
use super::empty_replica;
use super::partitions::{OPENING_AT_ONCE, Slot};
use super::{Shard, ShardId, marked_moves, marks};
use crate::partition::Partition;
use crate::replication::{damage, leader_transfer};
use crate::shard::topic_config;

/// Adds every partition of `image` that this shard owns. This needs no I/O: logs open at their first use.
/// Coordinators are loaded now only if their partitions have records and no other replica.
#[reactor::boxed(?Send)]
pub async fn start(shard: &Rc<Shard>, image: &ClusterImage, last_run: &FoundPartitions) {
    apply_quotas(shard, image);
    marks::read(shard, image);
    let mut coordinators = Vec::new();
    let mut unreported = Vec::new();
    for topic in image.topics() {
        for (index, partition) in &topic.partitions {
            let key = TopicIdPartition::new(topic.id, *index);
            if shard.owner(&key) != shard.id() || !is_replica(shard, partition) {
                continue;
            }
            let assigned = assigned(shard, partition);
            let mut closed = last_run.closed(&topic.name, &key, assigned);
            let is_missing = |closed: &ClosedPartition| {
                closed
                    .last_state
                    .as_ref()
                    .is_some_and(|last_state| last_state.is_missing)
            };
            if closed.as_ref().is_none_or(is_missing) {
                match empty_replica::new_place(shard, topic, partition) {
                    Some(begun) => {
                        unreported.extend(directory_of(shard, key, &begun));
                        closed = Some(begun);
                    }
                    None => {
                        if let Some(last_state) =
                            closed.as_mut().and_then(|closed| closed.last_state.as_mut())
                        {
                            unreported.push((key, DirectoryId::LOST));
                            if partition.replicas.len() == 1 {
                                last_state.visit_ms = 0; // the attempt to open it logs the remedies
                            }
                        }
                    }
                }
            } else if assigned == DirectoryId::LOST
                || is_gone(shard, assigned)
                || has_moved(shard, assigned, closed.as_ref())
            {
                unreported.extend(
                    closed
                        .as_ref()
                        .and_then(|closed| directory_of(shard, key, closed)),
                );
            }
            if shard.is_elected(image, partition)
                && shard.coordinators.use_topic(&topic.name)
                && closed.as_ref().is_some_and(|closed| closed.last_state.is_some())
            {
                coordinators.push((topic.name.clone(), key.partition));
            }
            add(shard, key, closed);
            follow_leader(shard, key, partition);
        }
    }
    directory_reports::report(shard, unreported);
    marked_moves::follow(shard);
    stream::iter(coordinators)
        .map(|(topic, index)| async move { shard.coordinators.load(shard, &topic, index).await })
        .buffer_unordered(OPENING_AT_ONCE)
        .collect::<Vec<()>>()
        .await;
}

/// Whether no log directory has this id any more. The controller elects no replica that it believes to be there.
fn is_gone(shard: &Shard, directory: DirectoryId) -> bool {
    let dirs = &shard.node.log_dirs;
    dirs.offline_count() == 0 && dirs.assigned(directory) == Assigned::Unknown
}

/// Whether the replica was found in another directory than the metadata names. An operator has moved it by hand, or a crash has
/// interrupted the end of a move.
fn has_moved(shard: &Shard, directory: DirectoryId, closed: Option<&ClosedPartition>) -> bool {
    let dirs = &shard.node.log_dirs;
    closed.is_some_and(|closed| matches!(dirs.assigned(directory), Assigned::To(dir) if dir != closed.dir))
}

/// The directory to report to the controller for a replica that this broker serves.
fn directory_of(
    shard: &Shard,
    key: TopicIdPartition,
    closed: &ClosedPartition,
) -> Option<(TopicIdPartition, DirectoryId)> {
    Some((key, shard.node.log_dirs.get(closed.dir).id()?))
}

/// The log directory that the metadata names for this broker's replica.
pub(super) fn assigned(shard: &Shard, partition: &PartitionImage) -> DirectoryId {
    let position = partition
        .replicas
        .iter()
        .position(|replica| *replica == shard.node.id);
    position
        .and_then(|position| partition.directories.get(position))
        .copied()
        .unwrap_or(DirectoryId::UNASSIGNED)
}

fn add(shard: &Shard, key: TopicIdPartition, closed: Option<ClosedPartition>) {
    if let Some(closed) = &closed {
        shard.node.log_dirs.get(closed.dir).partition_added();
    }
    let mut slots = shard.partitions.slots.borrow_mut();
    slots.insert(key, Slot::found(closed));
}

/// Applies the changes of a new image. It waits for no disk: new partitions open at their first use, and the folders of deleted ones are
/// renamed in the background.
pub fn apply(shard: &Rc<Shard>, image: Arc<ClusterImage>, delta: &Delta) {
    let before = shard.cluster.set_image(image.clone(), delta);
    shard.authorization.follow(image.acls());
    if delta.security
        && let Some(clients) = shard.clients()
    {
        clients.revoke_sessions(&image);
    }
    let may_have_marks = marks::follow(shard, &image, delta);
    for topic in delta.topics_deleted.values() {
        deletion::delete_topic(shard, &before, topic);
    }
    shard.coordinators.on_image(&image, delta);
    for (id, change) in &delta.topics {
        let Some(topic) = image.topic(*id) else { continue };
        for index in &change.partitions_added {
            add_new(shard, topic, *index);
        }
        for index in &change.partitions_changed {
            let key = TopicIdPartition::new(*id, *index);
            if shard.owner(&key) == shard.id() {
                leader_transfer::begin(shard, &before, topic, key);
                change_partition(shard, &image, topic, key);
            }
        }
    }
    if !delta.brokers.is_empty() {
        brokers_changed(shard, &image, delta);
    }
    let own = shard.node.id;
    if image
        .broker(own)
        .is_some_and(|broker| broker.impairment == Some(Impairment::DiskStalled))
        && LeadershipChange::between(&before, &image, delta).contains(&(own, LeadershipChange::Deposed))
    {
        shard.disconnect_clients();
    }
    if !delta.configs.is_empty() {
        topic_config::refresh(shard, &image, &delta.configs);
        discard_restored_producer_ids(shard, &image, delta);
    }
    if delta.security {
        apply_quotas(shard, &image);
    }
    if may_have_marks {
        marked_moves::follow(shard);
    }
    shard.image_changed.notify_waiters();
    shard.replication.transfers.wake();
    shard.replication.followers.metadata_changed();
    let followers = new_followers(shard.node.id, &before, &image, delta);
    shard
        .replication
        .sessions
        .leaderships_gained(reactor::now(), &followers);
}

/// The controller has skipped the producer ids of a restored topic, but this shard may hold some of them already.
fn discard_restored_producer_ids(shard: &Shard, image: &ClusterImage, delta: &Delta) {
    let changed = delta.configs.iter();
    let values = changed.filter_map(|resource| image.config(resource)?.get(config::RESTORED));
    for restored in values.filter_map(|value| config::Restored::parse(value).ok()) {
        shard.producer_ids.discard_below(ProducerId(restored.producer_id));
    }
}

/// Applies the quotas of clients and addresses.
fn apply_quotas(shard: &Shard, image: &ClusterImage) {
    shard.quotas.apply(image.client_quotas());
    // The shards share the limits on connections.
    if shard.id() == ShardId(0) {
        admission::apply_quotas(&shard.node.admissions, image.client_quotas());
    }
}

/// Followers that will soon name another partition of this leader in a fetch: it has a new epoch, or they are new in its replicas or
/// its ISR. Computed on every shard, because a follower's connection and the partition may be on different shards.
fn new_followers(own: BrokerId, before: &ClusterImage, image: &ClusterImage, delta: &Delta) -> BTreeSet<i32> {
    let mut followers = BTreeSet::new();
    for (id, change) in &delta.topics {
        for index in change.partitions_added.iter().chain(&change.partitions_changed) {
            let Some(partition) = image.partition(*id, *index).filter(|now| now.leader == Some(own)) else {
                continue;
            };
            let before = before.partition(*id, *index);
            let is_new = |replica: &BrokerId| {
                before.is_none_or(|before| {
                    before.leader_epoch != partition.leader_epoch
                        || !before.replicas.contains(replica)
                        || (partition.isr.contains(replica) && !before.isr.contains(replica))
                })
            };
            let replicas = partition
                .replicas
                .iter()
                .filter(|replica| **replica != own && is_new(replica));
            followers.extend(replicas.map(|replica| replica.0));
        }
    }
    followers
}

fn is_replica(shard: &Shard, partition: &PartitionImage) -> bool {
    partition.replicas.contains(&shard.node.id)
}

/// Starts to fetch from the partition's leader. Stops if this broker leads, or if there is no leader. A recovering leader
/// follows the bucket. A replica in a failed directory does not fetch, because its position would count for the replica that replaces it.
fn follow_leader(shard: &Rc<Shard>, key: TopicIdPartition, partition: &PartitionImage) {
    if shard.is_recovering(partition) && shard.is_elected(&shard.image(), partition) {
        shard.replication.recoveries.want(key, partition.leader_epoch);
    }
    if partition.leader.is_none() && partition.replicas.len() > 1 {
        shard.replication.log_reports.want(key);
    }
    let fetchers = &shard.replication.fetchers;
    match partition
        .leader
        .filter(|leader| *leader != shard.node.id && !shard.is_in_failed_directory(&key))
    {
        Some(leader) => fetchers.follow(shard, key, leader, partition.leader_epoch),
        None => fetchers.unfollow(&key),
    }
}

/// Applies a change of the partition's leader, replicas or ISR.
fn change_partition(shard: &Rc<Shard>, image: &ClusterImage, topic: &TopicImage, key: TopicIdPartition) {
    let index = key.partition;
    let Some(partition) = topic.partitions.get(&index) else {
        return;
    };
    let transfers = &shard.replication.transfers;
    // The end of the transfer applies the newest image.
    if transfers.followed_epoch(&key).is_some() {
        return;
    }
    shard.replication.role_changes.note(key);
    if partition.leader != Some(shard.node.id) {
        shard.replication.followers.leadership_lost(&key);
    }
    if !is_replica(shard, partition) {
        // A reassignment removed the replica from this broker.
        shard.replication.fetchers.unfollow(&key);
        if transfers.has_tail(&key) {
            if let Some(opened) = shard.partitions.opened(&key) {
                give_role(shard, image, &opened, partition);
            }
        } else if shard.partitions.has(&key) {
            deletion::delete_replica(shard, topic, index);
        }
        return;
    }
    if !shard.partitions.has(&key) {
        add_new(shard, topic, index);
        return;
    }
    if let Some(dir) = empty_replica::reassigned_place(shard, &key, partition) {
        return recreate(shard, topic, key, dir);
    }
    start_empty(shard, key, topic, partition);
    // A closed log takes its new role when it opens.
    if let Some(opened) = shard.partitions.opened(&key) {
        if opened.is_truncating() {
            return apply_after_truncation(shard, opened);
        }
        opened.log.set_replicated(damage::can_repair(image, partition));
        // Another broker may have led in between, and its coordinator may have written records.
        if partition.leader_epoch.0 > opened.leader_epoch() + 1 {
            shard.coordinators.unload(&topic.name, key.partition);
        }
        give_role(shard, image, &opened, partition);
    }
    open_for_returning_follower(shard, image, key, partition);
    if partition.leader != Some(shard.node.id) {
        shard.share_partitions.leave(&key);
    }
    follow_leader(shard, key, partition);
    if shard.coordinators.use_topic(&topic.name) {
        change_coordinator(shard, &topic.name, &key, partition);
    }
}

fn give_role(shard: &Shard, image: &ClusterImage, opened: &Rc<Partition>, partition: &PartitionImage) {
    let minimum = opened.config().min_insync_replicas;
    opened.take_role(shard.role_facts(image, &opened.id, &opened.topic, partition, minimum));
    opened.complete_promotion();
}

/// Applies the newest image to the partition when its truncation has ended. On a full disk that can take until other logs are
/// deleted, and it is an image that deletes them. So images do not wait for truncations.
///
/// Also for a log that stays open after callers had to wait for its close: images have passed it by meanwhile.
pub(super) fn apply_after_truncation(shard: &Rc<Shard>, opened: Rc<Partition>) {
    // At once, because the callers that have waited would append in the old role.
    if !opened.is_truncating() {
        return apply_newest_image(shard, &[opened.id]);
    }
    let shard = shard.clone();
    let change = async move {
        opened.truncation_ended().await;
        apply_newest_image(&shard, &[opened.id]);
    };
    reactor::spawn(change).detach();
}

/// For partitions that have put a change off.
pub(crate) fn apply_newest_image(shard: &Rc<Shard>, keys: &[TopicIdPartition]) {
    let image = shard.image();
    for key in keys {
        if let Some(topic) = image.topic(key.topic_id) {
            change_partition(shard, &image, topic, *key);
        }
    }
    if !keys.is_empty() {
        // Followers may have asked the new leader meanwhile.
        shard.replication.followers.metadata_changed();
    }
}

/// Starts an empty replica if nothing is left of the old one and another broker leads.
pub(super) fn start_empty(
    shard: &Rc<Shard>,
    key: TopicIdPartition,
    topic: &TopicImage,
    partition: &PartitionImage,
) {
    if let Some(closed) = empty_replica::new_place(shard, topic, partition)
        && shard.partitions.forget_missing(&key, &shard.node.log_dirs)
    {
        tracing::warn!(topic = %topic.name, partition = key.partition.0, "the replica starts empty and copies the records of its leader");
        directory_reports::report(shard, directory_of(shard, key, &closed));
        shard.replication.damaged.started_empty(key);
        add(shard, key, Some(closed));
        // The fetcher still has the end of the old log.
        shard.replication.fetchers.unfollow(&key);
        follow_leader(shard, key, partition);
    }
}

/// Gives up a replica that cannot be used, and starts an empty one in the directory that the controller has assigned.
fn recreate(shard: &Rc<Shard>, topic: &TopicImage, key: TopicIdPartition, dir: DirIndex) {
    let path = shard.node.log_dirs.get(dir).path().display();
    tracing::warn!(topic = %topic.name, partition = key.partition.0, dir = %path, "the replica starts empty and copies the records of its leader");
    deletion::delete_replica(shard, topic, key.partition);
    add_new(shard, topic, key.partition);
    if shard.partitions.has(&key) {
        shard.replication.damaged.started_empty(key);
        // This replaces a report of the loss that is still waiting to be sent.
        directory_reports::report_opened(shard, key, dir);
        // With a folder in the assigned directory, no start takes the copy on a disk that has returned.
        let shard = shard.clone();
        reactor::spawn(async move { drop(shard.visit(&key).await) }).detach();
    }
}

/// Loads or unloads the coordinator of a partition when its leader changes.
fn change_coordinator(
    shard: &Rc<Shard>,
    topic: &Arc<str>,
    key: &TopicIdPartition,
    partition: &PartitionImage,
) {
    if partition.leader != Some(shard.node.id) {
        shard.coordinators.unload(topic, key.partition);
        return;
    }
    // A loaded coordinator stays loaded: no other broker has led the partition since.
    if !shard.coordinators.is_loaded(topic, key.partition) && shard.partitions.has_records(key) {
        let (shard, topic, index) = (shard.clone(), topic.clone(), key.partition);
        reactor::spawn(async move { shard.coordinators.load(&shard, &topic, index).await }).detach();
    }
}

/// Brokers were fenced or unfenced. This changes which replicas may join the ISR.
fn brokers_changed(shard: &Rc<Shard>, image: &ClusterImage, delta: &Delta) {
    shard.replication.fetchers.brokers_changed();
    shard.replication.log_reports.brokers_changed();
    let reports_logs = all_report_logs(image);
    for opened in shard.partitions.all_opened() {
        let key = opened.id;
        let Some(partition) = image.partition(key.topic_id, key.partition) else {
            continue;
        };
        opened
            .log
            .set_replicated(reports_logs && partition.replicas.len() > 1);
        let is_touched = partition.replicas.iter().any(|id| delta.brokers.contains(id));
        if is_touched && partition.leader == Some(shard.node.id) {
            match opened.is_truncating() {
                true => apply_after_truncation(shard, opened),
                false => give_role(shard, image, &opened, partition),
            }
        }
    }
    for broker in delta.brokers.iter().filter(|id| is_active(image, **id)) {
        for (topic, index, partition) in image.partitions_of(*broker) {
            let key = TopicIdPartition::new(topic.id, index);
            open_for_returning_follower(shard, image, key, partition);
        }
    }
}

fn is_active(image: &ClusterImage, broker: BrokerId) -> bool {
    image.broker(broker).is_some_and(|broker| broker.is_active())
}

/// Opens the closed log of a leader if a follower may join its ISR, because only an open log asks the controller for that.
/// A follower that was fenced without a restart keeps its fetch session, and does not name an idle partition again.
fn open_for_returning_follower(
    shard: &Rc<Shard>,
    image: &ClusterImage,
    key: TopicIdPartition,
    partition: &PartitionImage,
) {
    let may_join = |replica: &BrokerId| {
        !partition.isr.contains(replica)
            && image
                .broker(*replica)
                .is_some_and(|broker| partition.may_join_isr(broker) && !partition.is_impaired_on(broker))
    };
    if partition.leader == Some(shard.node.id)
        && partition.replicas.iter().any(may_join)
        && shard.partitions.has(&key)
        && shard.partitions.opened(&key).is_none()
    {
        let shard = shard.clone();
        // A log that does not open is tried again later: see `idle::visit_closed`.
        reactor::spawn(async move { drop(shard.visit(&key).await) }).detach();
    }
}

fn add_new(shard: &Rc<Shard>, topic: &TopicImage, index: PartitionId) {
    let key = TopicIdPartition::new(topic.id, index);
    let Some(partition) = topic.partitions.get(&index) else {
        return;
    };
    if shard.owner(&key) != shard.id() || !is_replica(shard, partition) {
        return;
    }
    let dirs = &shard.node.log_dirs;
    let dir = match dirs.assigned(assigned(shard, partition)) {
        Assigned::To(dir) => Some(dir),
        Assigned::Unassigned => dirs.least_loaded(),
        Assigned::Unknown => None,
    };
    add(shard, key, dir.map(ClosedPartition::new));
    // Otherwise the first produce would wait for the zeros of the journal's first file: 35 ms on a cloud disk.
    if let Some(dir) = dir.filter(|dir| shard.directory(*dir).claim_first_opening()) {
        reactor::spawn(super::log_directory::open_journal(shard.clone(), dir)).detach();
    }
    shard.replication.role_changes.note(key);
    follow_leader(shard, key, partition);
}
