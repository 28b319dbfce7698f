//! Runs one task for each link while this broker is the controller, and the task of `compaction` while there is a link.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use config::MirrorLink;
use metadata::controller::mirror_links;
use metadata::image::ClusterImage;
use reactor::{Task, mailbox};
use types::Offset;

use super::task::{LinkTask, LinkView};
use crate::mirror::host::Host;
use crate::mirror::{compaction, local};

/// The session and the controller can change without a new image.
const CONTROLLER_POLL: Duration = Duration::from_millis(500);
/// Each pass reads the marks of all topics. Images that arrive during this pause are looked at together.
const IMAGE_PAUSE: Duration = Duration::from_millis(50);

struct RunningTask {
    link_task: Rc<LinkTask>,
    task: Task<()>,
    /// The offset of the image that the link's task knows.
    offset: Offset,
}

/// Runs until the shards end. `images` has a message when there is a new image, but only while there is a link.
pub async fn supervise(host: Rc<Host>, mut images: mailbox::Receiver<()>) {
    let (mut running, mut compaction) = (BTreeMap::new(), None::<Task<()>>);
    while let Some(image) = local::image(&host.main).await {
        let mut links = Vec::from_iter(mirror_links(&image));
        let has_links = !links.is_empty();
        if !host.is_controller() {
            links.clear();
        }
        end_others(&host, &mut running, &links);
        for link in links {
            follow(&host, &mut running, &image, link);
        }
        drop(image);
        if let Some(task) = compaction.take_if(|task| !has_links || task.is_finished()) {
            task.abort();
        }
        if has_links {
            compaction.get_or_insert_with(|| reactor::spawn(compaction::run(host.clone())));
            reactor::sleep(IMAGE_PAUSE).await;
            let _image_or_timeout = reactor::timeout(CONTROLLER_POLL, images.recv()).await;
        } else {
            host.disconnect();
            if images.recv().await.is_none() {
                break;
            }
        }
    }
    end_others(&host, &mut running, &[]);
}

/// Ends the tasks of all other links. A task that has panicked is removed, too, so that it starts again.
fn end_others(host: &Host, running: &mut BTreeMap<String, RunningTask>, links: &[MirrorLink]) {
    running.retain(|name, one| {
        let id = one.link_task.view().link.id;
        let stays = !one.task.is_finished() && links.iter().any(|link| link.id == id);
        if !stays {
            one.task.abort();
            host.link_tasks.borrow_mut().remove(name);
            host.reports.remove(name);
        }
        stays
    });
}

fn follow(
    host: &Rc<Host>,
    running: &mut BTreeMap<String, RunningTask>,
    image: &ClusterImage,
    link: MirrorLink,
) {
    let (name, offset) = (link.name.clone(), image.position().offset);
    if running.get(&name).is_some_and(|one| one.offset == offset) {
        return;
    }
    let view = LinkView::of(image, link);
    host.reports.follow(&view);
    if let Some(one) = running.get_mut(&name) {
        one.offset = offset;
        return one.link_task.follow(view);
    }
    let link_task = Rc::new(LinkTask::new(view));
    let task = reactor::spawn(link_task.clone().run(host.clone()));
    host.link_tasks
        .borrow_mut()
        .insert(name.clone(), link_task.clone());
    running.insert(
        name,
        RunningTask {
            link_task,
            task,
            offset,
        },
    );
}
