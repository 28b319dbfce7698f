//! The task of one link, and the state that its loops share.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::pin::pin;
use std::rc::Rc;

use config::{MirrorLink, MirrorPhase};
use futures_util::FutureExt;
use futures_util::future::select;
use metadata::controller::mirror_topics;
use metadata::image::ClusterImage;
use mirror::promotion::Rounds;
use reactor::join_all;
use reactor::sync::{Budget, Notify};
use uuid::Uuid;

use super::{failovers, promotions, rounds, strays};
use crate::mirror::host::Host;

pub struct LinkTask {
    view: RefCell<Rc<LinkView>>,
    view_changed: Notify,
    /// Each ends the pause before the next round of its loop.
    pub(super) topics_due: Notify,
    pub(super) access_due: Notify,
    pub(super) groups_due: Notify,
    /// The next round of topics reads all configs.
    pub(super) are_configs_due: Cell<bool>,
    /// Selected topics that have no mirror yet, and whose DENYs have been copied.
    pub(super) upcoming: RefCell<BTreeSet<String>>,
    /// One pass of ACLs runs at a time. An older one would remove the DENYs of a newer one.
    pub(super) access_turn: Budget,
    pub(super) rounds: RefCell<Rounds>,
    /// Topics that fail over, and for which no copied offset of a group is in flight any more.
    pub(super) settled: RefCell<BTreeSet<Uuid>>,
}

/// The link in a recent image. It wakes the loops; they take their evidence from the newest image.
pub(super) struct LinkView {
    pub link: MirrorLink,
    pub topic_count: usize,
    pub promoting: BTreeSet<String>,
    pub failing_over: BTreeSet<Uuid>,
    pub has_promoted_topics: bool,
    /// No topic is read-only any more.
    pub is_promoted: bool,
}

impl LinkTask {
    pub(super) fn new(view: LinkView) -> LinkTask {
        LinkTask {
            view: RefCell::new(Rc::new(view)),
            view_changed: Notify::new(),
            topics_due: Notify::new(),
            access_due: Notify::new(),
            groups_due: Notify::new(),
            are_configs_due: Cell::new(false),
            upcoming: RefCell::default(),
            access_turn: Budget::new(1),
            rounds: RefCell::default(),
            settled: RefCell::default(),
        }
    }

    /// Begins all rounds now, or as soon as the running ones have ended.
    pub fn refresh(&self) {
        self.are_configs_due.set(true);
        self.begin_rounds();
    }

    /// Like [`LinkTask::refresh`], but only the configs of topics that are being promoted are read.
    pub(super) fn begin_rounds(&self) {
        for due in [&self.topics_due, &self.access_due, &self.groups_due] {
            due.notify_one();
        }
    }

    pub(super) fn view(&self) -> Rc<LinkView> {
        self.view.borrow().clone()
    }

    pub(super) fn follow(&self, view: LinkView) {
        let before = self.view();
        // A promotion first needs the source's newest partitions.
        if !view.promoting.is_subset(&before.promoting) {
            self.topics_due.notify_one();
        }
        // Share groups get their newest offsets only when no failover can follow.
        if !before.promoting.is_subset(&view.promoting) {
            self.groups_due.notify_one();
        }
        // The link's topics decide which prefixed ACLs it copies.
        if view.topic_count > before.topic_count {
            self.access_due.notify_one();
        }
        self.view.replace(Rc::new(view));
        self.view_changed.notify_waiters();
    }

    pub(super) async fn until(&self, condition: impl Fn(&LinkView) -> bool) {
        while !condition(&self.view()) {
            self.view_changed.notified().await;
        }
    }

    /// Runs `work`, which reads from the source, and drops it as soon as the view is `outdated`. It does not run while the link is paused.
    pub(super) async fn read_until(
        &self,
        outdated: impl Fn(&LinkView) -> bool,
        work: impl Future<Output = ()>,
    ) {
        let interruption = self.until(outdated);
        if self.view().link.is_paused {
            return interruption.await;
        }
        // The interruption is polled first, so the work takes no step after it.
        select(pin!(interruption), pin!(work)).await;
    }

    /// Runs until it is aborted.
    pub(super) async fn run(self: Rc<LinkTask>, host: Rc<Host>) {
        let (link_task, host) = (&*self, &*host);
        join_all([
            link_task.follow_source(host).boxed_local(),
            rounds::copy_groups(host, link_task).boxed_local(),
            failovers::run(host, link_task).boxed_local(),
        ])
        .await;
    }

    /// New settings apply at once: the loops start again, with new connections and a whole round.
    async fn follow_source(&self, host: &Host) {
        loop {
            let before = self.view();
            let loops = join_all([
                rounds::copy_topics(host, self).boxed_local(),
                rounds::copy_access(host, self).boxed_local(),
                promotions::run(host, self).boxed_local(),
                strays::watch(host, self).boxed_local(),
            ]);
            self.read_until(|view| !view.reads_as(&before), loops.map(drop))
                .await;
        }
    }
}

impl LinkView {
    pub fn of(image: &ClusterImage, link: MirrorLink) -> LinkView {
        let (mut phases, mut promoting, mut failing_over) = (Vec::new(), BTreeSet::new(), BTreeSet::new());
        for (topic, mark) in mirror_topics(image, &link.name) {
            phases.push(mark.phase);
            if mark.phase == MirrorPhase::Promoting {
                promoting.insert(topic.name.to_string());
            } else if mark.phase == MirrorPhase::FailingOver {
                failing_over.insert(topic.id);
            }
        }
        LinkView {
            topic_count: phases.len(),
            has_promoted_topics: phases.iter().any(|phase| !phase.is_read_only()),
            is_promoted: mirror::status::is_promoted(&link, &phases),
            link,
            promoting,
            failing_over,
        }
    }

    /// Whether both read the same things from the source, with the same connections.
    pub fn reads_as(&self, other: &LinkView) -> bool {
        let reading = |view: &LinkView| MirrorLink {
            is_closed: false,
            bytes_per_second: None,
            ..view.link.clone()
        };
        reading(self) == reading(other)
    }
}
