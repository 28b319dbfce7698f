//! The link's notes about groups. They survive a change of controller.

use std::collections::{BTreeMap, BTreeSet};

use config::MirrorLink;
use metadata::controller::mirror_notes;
use metadata::image::ClusterImage;
use mirror::offsets::GroupState;
use types::LeanCollect;

use super::outcome::local_problem;
use super::round::Round;
use super::target::Target;
use crate::mirror::local;

/// The prefix of one note for each group that has moved.
const MOVED: &str = "moved.";
/// The newest `created_ms` of a mirror that a complete round has covered. Only the way back has it.
const ADOPTED_UNTIL: &str = "adopted.until";
/// A complete round has found all copied commits marked as such. Release 0.4.0 does not mark them.
const COPIES_MARKED: &str = "copies.marked";
/// Every broker keeps the notes in memory: at most about a megabyte.
const MOVED_MAX: usize = 5_000;
/// Longer ids are cut. Groups that then share a note all count as moved, which is the safe error.
const NAME_BYTES_MAX: usize = 200;
/// A cluster that returns from an outage keeps its old members until their sessions end, and their offsets cannot be replaced before.
/// Kafka's default for the session is 45 s.
const SESSIONS_END_MS: u64 = 60_000;

#[derive(Debug, Default)]
pub struct Notes {
    pub are_copies_marked: bool,
    moved: BTreeSet<String>,
    /// `None`: the link adopts no topics.
    adopted_until_ms: Option<i64>,
}

impl Notes {
    pub fn read(image: &ClusterImage, link: &MirrorLink) -> Notes {
        let moved = mirror_notes(image, &link.name, MOVED).map(|(name, _)| name.to_owned());
        let until = mirror_notes(image, &link.name, ADOPTED_UNTIL).find_map(|(_, value)| value.parse().ok());
        Notes {
            are_copies_marked: mirror_notes(image, &link.name, COPIES_MARKED).next().is_some(),
            moved: moved.lean_collect(),
            adopted_until_ms: link.is_failback.then_some(until.unwrap_or(i64::MIN)),
        }
    }

    pub fn names(&self, group: &str) -> bool {
        self.moved.contains(name_of(group))
    }

    pub fn is_just_adopted(&self, target: &Target) -> bool {
        self.adopted_until_ms
            .is_some_and(|until_ms| target.mark.created_ms > until_ms)
    }

    /// The names of all moved groups after a round. `existing`: the groups of both clusters, if all brokers have listed theirs.
    pub fn moved_now(
        &self,
        states: &BTreeMap<String, GroupState>,
        existing: Option<&BTreeSet<String>>,
    ) -> BTreeSet<String> {
        let mut moved = self.moved.clone();
        if let Some(existing) = existing {
            let names: BTreeSet<&str> = existing.iter().map(|group| name_of(group)).lean_collect();
            moved.retain(|name| names.contains(name.as_str()));
        }
        for (group, _) in states.iter().filter(|(_, state)| !state.is_moved()) {
            moved.remove(name_of(group));
        }
        let found = states.iter().filter(|(_, state)| state.is_moved());
        moved.extend(found.map(|(group, _)| name_of(group).to_owned()));
        moved
    }

    fn changes_to(&self, moved: &BTreeSet<String>) -> Vec<(String, Option<String>)> {
        let room = MOVED_MAX.saturating_sub(self.moved.intersection(moved).count());
        let removed = self.moved.difference(moved).map(|name| (name, None));
        let added = moved
            .difference(&self.moved)
            .take(room)
            .map(|name| (name, Some("true".to_owned())));
        let changes = removed
            .chain(added)
            .map(|(name, value)| (format!("{MOVED}{name}"), value));
        changes.collect()
    }
}

/// Stores what the round has learned. After a failure, the next round finds the same differences.
pub async fn save(round: &Round<'_>, moved: &BTreeSet<String>) {
    let mut changes = round.notes.changes_to(moved);
    let adopted = round
        .targets
        .values()
        .filter(|target| round.notes.is_just_adopted(target));
    let until_ms = adopted.map(|target| target.mark.created_ms).max();
    let is_complete = round.outcome().has_all_topics();
    if is_complete && !round.notes.are_copies_marked && !round.outcome().has_unmarked_copies {
        changes.push((COPIES_MARKED.to_owned(), Some("true".to_owned())));
    }
    let has_members = round.outcome().has_local_members;
    let have_sessions_ended =
        |adopted_ms: &i64| !has_members || reactor::wall_ms().abs_diff(*adopted_ms) > SESSIONS_END_MS;
    if let Some(until_ms) = until_ms.filter(|_| is_complete).filter(have_sessions_ended) {
        changes.push((ADOPTED_UNTIL.to_owned(), Some(until_ms.to_string())));
    }
    if let Err(error) = local::set_notes(round.main, round.link, &changes).await {
        round.outcome().delay(local_problem(&error));
    }
}

fn name_of(group: &str) -> &str {
    let end = (0..=NAME_BYTES_MAX).rfind(|end| group.is_char_boundary(*end));
    &group[..end.unwrap_or(0)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(names: &[&str]) -> BTreeSet<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    /// Breaks in production: a broker that does not answer makes the link forget that a group has moved.
    #[test]
    fn a_note_ends_when_its_group_returns_or_is_gone() {
        let notes = Notes {
            moved: set(&["gone", "returned", "unseen"]),
            ..Notes::default()
        };
        let states = [("returned", false), ("new", true)];
        let states =
            BTreeMap::from(states.map(|(group, is_moved)| (group.to_owned(), GroupState::new(is_moved))));
        assert_eq!(notes.moved_now(&states, None), set(&["gone", "new", "unseen"]));
        let existing = set(&["new", "returned", "unseen"]);
        assert_eq!(notes.moved_now(&states, Some(&existing)), set(&["new", "unseen"]));
    }

    /// Breaks in production: applications with random group ids make the metadata grow without a limit.
    #[test]
    fn notes_are_bounded() {
        let many: BTreeSet<String> = (0..2 * MOVED_MAX).map(|index| index.to_string()).collect();
        assert_eq!(Notes::default().changes_to(&many).len(), MOVED_MAX);
        assert_eq!(name_of(&"€".repeat(100)).len(), 198);
        assert_eq!(name_of("short"), "short");
    }
}
