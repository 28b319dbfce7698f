//! The copying of all shards, as other threads see it.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use config::BALANCE_STATE_PREFIX;
use engine::replica::Throttle;
use metadata::controller::mirror_links;
use metadata::image::{ClusterImage, ConfigMap};
use mirror::{Detail, PartitionProgress};
use node::metrics::Snapshot;
use reactor::oneshot;
use reactor::sync::lock;
use shard::{Shard, ShardId};
use types::{LeanCollect, Offset};
use uuid::Uuid;

use super::led_mirrors::LedMirrors;
use super::progress::{self, ProgressQuery};
use super::summary::Summary;
use super::worker::Worker;

/// The state that the copying shards share with other threads. No append takes its lock.
#[derive(Default)]
pub struct Copiers(Mutex<Shared>);

#[derive(Default)]
struct Shared {
    /// The last image, while it has a link.
    image: Option<Arc<ClusterImage>>,
    /// The offset of the last image that may have changed a link or a mark.
    changed_at: Option<Offset>,
    shards: BTreeMap<ShardId, Inbox>,
    summaries: BTreeMap<ShardId, Vec<Summary>>,
    /// By the id of the link.
    throttles: BTreeMap<Uuid, Weak<Mutex<Throttle>>>,
}

#[derive(Default)]
struct Inbox {
    /// The last [`Shared::changed_at`] that the shard has taken.
    seen: Option<Offset>,
    /// One for each request of the admin API that is in flight.
    questions: Vec<(ProgressQuery, oneshot::Sender<Vec<PartitionProgress>>)>,
    waker: Option<Waker>,
}

/// A service learns of an image a moment before the shards apply it.
const IMAGE_CHECK_EVERY: Duration = Duration::from_millis(1);

impl Copiers {
    /// Call it on each shard. Without a link, the tasks only wait.
    pub fn start(self: &Arc<Self>, shard: Rc<Shard>) {
        lock(&self.0).shards.entry(shard.id()).or_default();
        let led_mirrors = Rc::new(LedMirrors::new(Worker::new(shard, self.clone())));
        led_mirrors.follow_configs();
        reactor::spawn(serve_inbox(led_mirrors.clone())).detach();
        reactor::spawn(async move {
            loop {
                let keys = led_mirrors.worker.shard.replication.role_changes.next().await;
                led_mirrors.follow_roles(&keys);
            }
        })
        .detach();
    }

    /// Call it for every image. It wakes the shards only if the cluster has links, and a config has changed.
    pub fn follow(&self, image: &Arc<ClusterImage>) {
        let has_links = mirror_links(image).next().is_some();
        let before = std::mem::replace(&mut lock(&self.0).image, has_links.then(|| image.clone()));
        if before.map_or(has_links, |before| !has_same_configs(&before, image)) {
            let mut shared = lock(&self.0);
            shared.changed_at = Some(image.position().offset);
            let wakers = shared.shards.values_mut().filter_map(|inbox| inbox.waker.take());
            wakers.for_each(Waker::wake);
        }
    }

    /// The partitions of the link that this shard leads. `topics`: `None` for all. Promoted topics count only with [`Detail::Ends`].
    pub async fn progress(
        self: &Arc<Self>,
        shard: Rc<Shard>,
        link: &str,
        topics: Option<&[Uuid]>,
        detail: Detail,
    ) -> Vec<PartitionProgress> {
        let question = ProgressQuery {
            link: link.to_owned(),
            topics: topics.map(|topics| topics.iter().copied().lean_collect()),
            detail,
        };
        let (sender, answer) = reactor::oneshot();
        match lock(&self.0).shards.get_mut(&shard.id()) {
            Some(inbox) => {
                inbox.questions.push((question, sender));
                inbox.waker.take().into_iter().for_each(Waker::wake);
            }
            None => return Vec::new(),
        }
        answer.await.unwrap_or_default()
    }

    /// The values are at most a second old.
    pub fn collect(&self, out: &mut Snapshot) {
        for summary in lock(&self.0).summaries.values().flatten() {
            summary.collect(out);
        }
    }

    pub(super) fn publish(&self, shard: ShardId, summaries: Vec<Summary>) {
        lock(&self.0).summaries.insert(shard, summaries);
    }

    /// The link's throttle on this broker, with this rate. All shards take from it, so the busy ones share the rate.
    pub(super) fn throttle(&self, link_id: Uuid, bytes_per_second: u64) -> Arc<Mutex<Throttle>> {
        let (now, mut shared) = (reactor::now(), lock(&self.0));
        shared.throttles.retain(|_, throttle| throttle.strong_count() > 0);
        let known = shared.throttles.get(&link_id).and_then(Weak::upgrade);
        let throttle = known.unwrap_or_else(|| Arc::new(Mutex::new(Throttle::new(now, bytes_per_second))));
        lock(&throttle).set_rate(now, bytes_per_second);
        shared.throttles.insert(link_id, Arc::downgrade(&throttle));
        throttle
    }

    /// Takes the content of a shard's inbox. Its `seen` is the offset of a change that is new to the shard.
    fn poll_inbox(&self, shard: ShardId, cx: &Context<'_>) -> Poll<Inbox> {
        let mut shared = lock(&self.0);
        let changed_at = shared.changed_at;
        let inbox = shared.shards.entry(shard).or_default();
        let is_new = std::mem::replace(&mut inbox.seen, changed_at) != changed_at;
        if !is_new && inbox.questions.is_empty() {
            inbox.waker = Some(cx.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(Inbox {
            seen: changed_at.filter(|_| is_new),
            questions: std::mem::take(&mut inbox.questions),
            waker: None,
        })
    }
}

/// Images share the configs of a resource until they change. The balancer's state changes with each move, and concerns no mirror.
fn has_same_configs(before: &ClusterImage, image: &ClusterImage) -> bool {
    fn settings(configs: &ConfigMap) -> impl Iterator<Item = (&String, &String)> {
        configs
            .iter()
            .filter(|(name, _)| !name.starts_with(BALANCE_STATE_PREFIX))
    }
    let mut later = image.configs();
    let are_kept = before.configs().all(|(resource, old)| {
        later.next().is_some_and(|(other, new)| {
            Arc::ptr_eq(old, new) || (resource == other && settings(old).eq(settings(new)))
        })
    });
    are_kept && later.next().is_none()
}

async fn serve_inbox(led_mirrors: Rc<LedMirrors>) {
    let (shard, copiers) = (&led_mirrors.worker.shard, &led_mirrors.worker.copiers);
    loop {
        let inbox = poll_fn(|cx| copiers.poll_inbox(shard.id(), cx)).await;
        if let Some(offset) = inbox.seen {
            while shard.image().position().offset < offset {
                reactor::sleep(IMAGE_CHECK_EVERY).await;
            }
            led_mirrors.follow_configs();
        }
        for (question, sender) in inbox.questions {
            let led_mirrors = led_mirrors.clone();
            reactor::spawn(async move {
                let _asker_may_be_gone = sender.send(progress::answer(&led_mirrors, &question).await);
            })
            .detach();
        }
    }
}
