//! The facts that the steps of one round share.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use config::{MirrorLink, MirrorSelection};
use metadata::image::ClusterImage;
use mirror::{Problem, ProblemKind};
use shard::{Router, Shard, ShardId};

use super::notes::Notes;
use super::outcome::{GroupsOutcome, local_problem};
use super::target::Target;

pub struct Round<'a> {
    pub main: &'a Rc<Router>,
    pub link: &'a MirrorLink,
    pub selection: MirrorSelection,
    /// The image from which `targets` and `notes` were read.
    pub image: Arc<ClusterImage>,
    /// By name.
    pub targets: BTreeMap<String, Target>,
    pub notes: Notes,
    /// `offsets.retention.minutes`
    pub retention_ms: i64,
    /// `offset.metadata.max.bytes`, which Kafka counts in UTF-16 units.
    pub metadata_length_max: usize,
    outcome: RefCell<GroupsOutcome>,
}

impl<'a> Round<'a> {
    pub async fn begin(main: &'a Rc<Router>, link: &'a MirrorLink) -> Result<Round<'a>, Problem> {
        let invalid = |cause: String| Problem::new(ProblemKind::Other, cause, "Correct the link's patterns.");
        let selection = link.selection().map_err(invalid)?;
        let read = |shard: Rc<Shard>| async move { (shard.image(), shard.node.config.offsets.clone()) };
        let read = main.send(ShardId(0), read).await;
        let (image, config) = read.map_err(|_| local_problem(&"the broker is stopping"))?;
        Ok(Round {
            main,
            link,
            selection,
            targets: Target::all(&image, link),
            notes: Notes::read(&image, link),
            image,
            retention_ms: i64::try_from(config.retention_ms).unwrap_or(i64::MAX),
            metadata_length_max: config.metadata_max_bytes as usize,
            outcome: RefCell::new(GroupsOutcome {
                is_complete: true,
                ..GroupsOutcome::default()
            }),
        })
    }

    pub fn has_copying_topics(&self) -> bool {
        self.targets.values().any(|target| target.mark.phase.copies())
    }

    /// Concurrent steps share it, so none may hold it across an `await`.
    pub fn outcome(&self) -> RefMut<'_, GroupsOutcome> {
        self.outcome.borrow_mut()
    }

    pub fn end(self) -> GroupsOutcome {
        self.outcome.into_inner()
    }
}
