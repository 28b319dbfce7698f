//! Checks that a stored plan still fits the cluster.

use std::collections::BTreeMap;

use crate::assignment::Assignment;
use crate::layout::{Layout, Mobility, Partition};

/// Why a move that names its origin is no longer the move that was planned.
pub fn first_change(layout: &Layout, assignments: &[Assignment]) -> Option<String> {
    let partitions: BTreeMap<(&str, i32), &Partition> = (layout.partitions.iter())
        .map(|partition| ((partition.topic.as_str(), partition.index), partition))
        .collect();
    assignments.iter().find_map(|planned| {
        let (from, topic, index) = (planned.from.as_ref()?, &planned.topic, planned.partition);
        let Some(now) = partitions.get(&(topic.as_str(), index)) else {
            return Some(format!("{topic}-{index} no longer exists"));
        };
        if now.mobility == Mobility::Fixed {
            return Some(format!("{topic}-{index} is already moving"));
        }
        if now.replicas != *from {
            let replicas = &now.replicas;
            return Some(format!(
                "{topic}-{index} has the replicas {replicas:?}, not {from:?}"
            ));
        }
        let mut added = planned.replicas.iter().filter(|id| !from.contains(id));
        let down = added.find(|id| layout.broker(**id).is_none())?;
        Some(format!("broker {down} is down"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::Broker;

    /// Breaks in production: a plan of an hour ago undoes the moves of a colleague, or fills a broker that is gone.
    #[test]
    fn a_plan_for_another_layout_is_refused() {
        let partition = |index, mobility| Partition {
            topic: "t".to_owned(),
            index,
            replicas: vec![1],
            mobility,
            ..Partition::default()
        };
        let layout = Layout {
            brokers: [1, 2]
                .map(|id| Broker {
                    id,
                    ..Broker::default()
                })
                .to_vec(),
            partitions: vec![partition(0, Mobility::Any), partition(1, Mobility::Fixed)],
        };
        for (partition, from, to, change) in [
            (0, Some(1), 2, None),
            (0, None, 3, None),
            (0, Some(2), 1, Some("t-0 has the replicas [1], not [2]")),
            (0, Some(1), 3, Some("broker 3 is down")),
            (1, Some(1), 2, Some("t-1 is already moving")),
            (2, Some(1), 2, Some("t-2 no longer exists")),
        ] {
            let planned = Assignment {
                topic: "t".to_owned(),
                partition,
                replicas: vec![to],
                from: from.map(|id| vec![id]),
            };
            assert_eq!(first_change(&layout, &[planned]).as_deref(), change);
        }
    }
}
