//! The mirrors as a [`Service`] of the broker.

use std::rc::Rc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};

use metadata::controller::mirror_links;
use metadata::image::ClusterImage;
use node::metrics::Snapshot;
use reactor::mailbox;
use reactor::sync::lock;
use service_calls::MirrorHandle;
use shard::Shard;

use super::copy::Copiers;
use super::host::Host;
use super::link_task::{self, LinkReports};
use super::requests;
use crate::{Broker, Ready, Service};

#[derive(Default)]
pub struct Mirrors {
    copiers: Arc<Copiers>,
    reports: Arc<LinkReports>,
    /// Tells the main thread of a new image. `None` before the start.
    images: Mutex<Option<mailbox::Sender<()>>>,
    /// Whether the previous image had a link.
    had_links: AtomicBool,
}

impl Mirrors {
    pub fn boxed() -> Box<dyn Service> {
        Box::new(Mirrors::default())
    }
}

impl Service for Mirrors {
    /// Is ready at once: a broker serves while a source is unreachable.
    fn start(&self, broker: &Broker<'_>) -> Ready {
        // This thread's clients must not write to standard error, which is the broker's log.
        client::wait_silently();
        let copiers = self.copiers.clone();
        let start = move |shard: Rc<Shard>| async move { copiers.start(shard) };
        drop(broker.main.everywhere(start));
        let host = Rc::new(Host::new(broker, self.copiers.clone(), self.reports.clone()));
        let (sender, images) = mailbox::channel(1);
        *lock(&self.images) = Some(sender);
        reactor::spawn(link_task::supervise(host.clone(), images)).detach();
        let jobs = broker.node.extensions.get::<MirrorHandle>().connect();
        reactor::spawn(requests::serve(host, jobs)).detach();
        Box::pin(async { Ok(None) })
    }

    fn follow(&self, image: &Arc<ClusterImage>) {
        self.copiers.follow(image);
        let has_links = mirror_links(image).next().is_some();
        let had_links = self.had_links.swap(has_links, Ordering::Relaxed);
        if has_links || had_links {
            let mut images = lock(&self.images);
            if let Some(images) = images.as_mut() {
                let _one_message_stands_for_all = images.try_send(());
            }
        }
    }

    fn collect(&self, out: &mut Snapshot) {
        self.copiers.collect(out);
        self.reports.collect(out);
    }

    fn warnings(&self) -> String {
        self.reports.warnings()
    }
}
