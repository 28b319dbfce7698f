//! Ends the sessions of closed connections: the records of a member that is gone are for the others.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use reactor::oneshot;
use types::TopicIdPartition;

use super::sessions::SessionKey;
use super::share_partition::{now, release};
use crate::shard::{Shard, scatter};

/// Time until the end of a connection is noticed. A guess: short beside the lock of a record.
const CHECK_EVERY: Duration = Duration::from_millis(500);
/// How long a member waits until its former session has given back its records. Their locks end otherwise.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(1);

/// Watches the shard's sessions until the last one has ended.
pub fn watch(shard: &Rc<Shard>) {
    if shard.has_share_watch.replace(true) {
        return;
    }
    let shard = shard.clone();
    reactor::spawn(async move {
        while !shard.share_sessions.borrow().is_empty() {
            reactor::sleep(CHECK_EVERY).await;
            let gone = shard.share_sessions.borrow_mut().take_disconnected();
            for (key, partitions) in gone {
                drop(end(&shard, &key, partitions)); // it goes on by itself
            }
        }
        shard.has_share_watch.set(false);
    })
    .detach();
}

/// Ends the sessions of a member that connects again. The broker may not have noticed yet that the former connection
/// is lost, and would later take the records of the new session.
pub async fn end_former(shard: &Rc<Shard>, key: &SessionKey) {
    let (done, is_done) = reactor::oneshot();
    let (shard, key) = (shard.clone(), key.clone());
    reactor::spawn(async move {
        let of_member = key.clone();
        let closed = shard.everywhere(move |shard: Rc<Shard>| async move {
            shard.share_sessions.borrow_mut().close(&of_member)
        });
        let closed = closed.await.unwrap_or_default();
        let partitions: Vec<TopicIdPartition> = closed.into_iter().flatten().collect();
        if !partitions.is_empty() {
            let _ended = end(&shard, &key, partitions).await;
        }
        let _client_may_be_gone = done.send(());
    })
    .detach();
    let _ended_or_late = reactor::timeout(RELEASE_TIMEOUT, is_done).await;
}

/// Gives back what a member had. Its session is closed already. The work goes on if the client hangs up.
pub fn end(shard: &Rc<Shard>, key: &SessionKey, partitions: Vec<TopicIdPartition>) -> oneshot::Receiver<()> {
    let (done, is_done) = reactor::oneshot();
    let (shard, key) = (shard.clone(), key.clone());
    reactor::spawn(async move {
        let items = partitions.into_iter().map(|partition| (partition, key.clone()));
        let released = scatter(
            &shard,
            items.collect(),
            |shard, partition, key: SessionKey| async move {
                release(&shard, &partition, &key.group, &key.member).await;
            },
        );
        let _shard_may_end = released.await;
        forget_unused(&shard, &key.group).await;
        let _client_may_be_gone = done.send(());
    })
    .detach();
    is_done
}

/// Forgets a group without sessions on this broker. It may get other offsets, or be deleted.
pub async fn forget_unused(shard: &Rc<Shard>, group: &Arc<str>) {
    let since = now();
    let asked = group.clone();
    let members = shard
        .everywhere(move |shard: Rc<Shard>| async move { shard.share_sessions.borrow().members(&asked) });
    let Ok(members) = members.await else { return };
    let members: BTreeSet<Arc<str>> = members.into_iter().flatten().collect();
    if members.is_empty() {
        let group = group.clone();
        let forgotten = shard.everywhere(move |shard: Rc<Shard>| async move {
            shard.share_partitions.forget(&shard, &group, since).await;
        });
        let _shard_may_end = forgotten.await;
    }
}
