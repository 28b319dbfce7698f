//! Assignors of the coordinator: they compute the target assignment of a group.

mod range;
mod uniform;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use uuid::Uuid;

use crate::group::record::TopicPartitions;

/// A member, as assignors see it.
#[derive(Clone, Debug)]
pub(in crate::group) struct Subscriber {
    pub(in crate::group) id: Arc<str>,
    pub(in crate::group) instance_id: Option<String>,
    /// Shared by members with the same subscription.
    pub(in crate::group) topics: Rc<BTreeSet<Uuid>>,
    /// The member's current target assignment, which assignors can keep.
    pub(in crate::group) assigned: TopicPartitions,
}

/// The target of each member.
pub(in crate::group) type Targets = BTreeMap<Arc<str>, TopicPartitions>;

#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Assignor {
    /// Equal counts for all members, and few moves.
    Uniform,
    /// Contiguous ranges of each topic. Topics with equal partition counts are split alike.
    Range,
}

impl Assignor {
    pub fn of_name(name: &str) -> Option<Assignor> {
        match name {
            "uniform" => Some(Assignor::Uniform),
            "range" => Some(Assignor::Range),
            _ => None,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            Assignor::Uniform => "uniform",
            Assignor::Range => "range",
        }
    }

    /// `partitions` has the partition count of every subscribed topic.
    pub(in crate::group) fn assign(
        self,
        subscribers: &[Subscriber],
        partitions: &BTreeMap<Uuid, i32>,
    ) -> Targets {
        match self {
            Assignor::Uniform => uniform::assign(subscribers, partitions),
            Assignor::Range => range::assign(subscribers, partitions),
        }
    }
}

#[cfg(test)]
mod tests;
