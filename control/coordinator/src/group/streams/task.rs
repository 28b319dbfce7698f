//! Tasks, the unit of work of Kafka Streams: a partition of a subtopology, in one of three roles.
//!
//! A member of a streams group has tasks as a member of a consumer group has partitions, and both move to their targets
//! in the same way. So the assignments have the same type: in a streams group, a key of subtopology and role stands
//! where a consumer group has the id of a topic.

use uuid::Uuid;
use wire::messages::TaskIds;
use wire::prefix;

use crate::group::consumer::group::ConsumerGroup;
use crate::group::record::{ConsumerMember, TopicPartitions};

#[derive(Copy, Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// Processes records.
    Active,
    /// Keeps a copy of the state, to take over.
    Standby,
    /// Builds a copy of the state before it becomes active.
    Warmup,
}

impl Role {
    pub const ALL: [Role; 3] = [Role::Active, Role::Standby, Role::Warmup];
}

/// Longest id of a subtopology. Kafka Streams uses small numbers.
pub const SUBTOPOLOGY_BYTES_MAX: usize = 15;

/// The key of a subtopology. Heartbeats cannot bring a topology whose ids are too long or contain NUL. If a log has such
/// an id, it is cut so that [`parts`] gives a name with the same key.
pub fn key(role: Role, subtopology: &str) -> Uuid {
    let mut bytes = [0; 16];
    let fitting = prefix(subtopology, SUBTOPOLOGY_BYTES_MAX);
    let named = std::iter::once(role as u8).chain(fitting.bytes().take_while(|byte| *byte != 0));
    for (byte, value) in bytes.iter_mut().zip(named) {
        *byte = value;
    }
    Uuid::from_bytes(bytes)
}

/// The role and the subtopology of a key.
pub fn parts(key: &Uuid) -> (Role, String) {
    let [role, id @ ..] = key.as_bytes();
    let role = match role {
        0 => Role::Active,
        1 => Role::Standby,
        _ => Role::Warmup,
    };
    let id: Vec<u8> = id.iter().copied().take_while(|byte| *byte != 0).collect();
    (role, String::from_utf8_lossy(&id).into_owned())
}

/// Tasks as messages and records list them: active, standby and warm-up ones.
pub(in crate::group) fn by_role(tasks: &TopicPartitions) -> [TaskIds; 3] {
    Role::ALL.map(|wanted| {
        let named = tasks.iter().map(|(key, partitions)| (parts(key), partitions));
        named
            .filter(|((role, _), _)| *role == wanted)
            .map(|((_, subtopology), partitions)| (subtopology, partitions.iter().copied().collect()))
            .collect()
    })
}

/// Merges the lists of active, standby and warm-up tasks into one map. The reverse of [`by_role`].
pub(in crate::group) fn by_key(by_role: [&TaskIds; 3]) -> TopicPartitions {
    let mut tasks = TopicPartitions::new();
    for (role, listed) in Role::ALL.into_iter().zip(by_role) {
        for (subtopology, partitions) in listed {
            tasks
                .entry(key(role, subtopology))
                .or_default()
                .extend(partitions);
        }
    }
    tasks
}

/// Whether a member has to wait for a task, because another member still processes it, or because another member of the
/// same process has it in any role: the threads of a process share the folder of its state.
pub(in crate::group) fn is_held(group: &ConsumerGroup, member: &str, (task, partition): (Uuid, i32)) -> bool {
    let own_process = group.member(member).and_then(|(_, member)| process(member));
    let (wanted, subtopology) = parts(&task);
    Role::ALL.into_iter().any(|role| {
        let is_exclusive = wanted == Role::Active && role == Role::Active;
        let mut holders = group.holders((key(role, &subtopology), partition));
        holders.any(|(id, other)| **id != *member && (is_exclusive || process(other) == own_process))
    })
}

fn process(member: &ConsumerMember) -> Option<&str> {
    member.streams.as_ref().map(|streams| streams.process_id.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_keep_role_and_name() {
        for role in Role::ALL {
            for name in ["0", "17", "subtopology-123"] {
                assert_eq!(parts(&key(role, name)), (role, name.to_owned()));
            }
        }
    }

    #[test]
    fn an_illegal_id_has_the_key_of_its_legal_part() {
        // Otherwise two keys are written under one name, and the next coordinator reads other tasks.
        for (id, legal) in [("\0a", ""), ("7\0a", "7"), ("subtopology-12é", "subtopology-12")] {
            assert_eq!(key(Role::Active, id), key(Role::Active, legal), "{id:?}");
        }
    }
}
