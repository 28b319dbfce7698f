//! The quotas that a link sets. A note remembers each with its value, and the link changes a quota only while it has that value.
//!
//! A quota and its note are two changes of the metadata. Their order makes a crash between them harmless:
//!
//! | step | first | then | after a crash, the next pass finds |
//! |---|---|---|---|
//! | add | note | quota | a note without a quota, and adds it |
//! | change | quota | note | a quota that equals the source's, and corrects the note |
//! | remove | quota | note | a note without a quota, and removes it |

use std::collections::BTreeMap;
use std::fmt;

/// The prefix of the notes. Their keys are a data format.
pub const QUOTA_NOTES: &str = "quota.";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SettingId {
    /// Names by entity type. `None`: the default entity of the type.
    pub entity: BTreeMap<String, Option<String>>,
    pub key: String,
}

pub type Quotas = BTreeMap<SettingId, f64>;

/// The changes of quotas, or of group configs with texts as values. `None` removes a setting or a note.
#[derive(Debug, Default, PartialEq)]
pub struct SettingsPlan<V = f64> {
    /// Notes to write before the changes.
    pub claims: Vec<(SettingId, Option<V>)>,
    pub changes: Vec<(SettingId, Option<V>)>,
    /// Notes to write after the changes, except for those that were rejected.
    pub notes: Vec<(SettingId, Option<V>)>,
    /// An operator has given these another value here.
    pub conflicts: Vec<SettingId>,
}

impl SettingId {
    pub fn to_note(&self, prefix: &str) -> String {
        format!("{prefix}{}", serde_json::json!([self.entity, self.key]))
    }

    /// Takes the key of a note without its prefix.
    pub fn from_note(note: &str) -> Option<SettingId> {
        let (entity, key) = serde_json::from_str(note).ok()?;
        Some(SettingId { entity, key })
    }
}

impl fmt::Display for SettingId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of", self.key)?;
        for (kind, name) in &self.entity {
            write!(f, " {kind}={}", name.as_deref().unwrap_or("<default>"))?;
        }
        Ok(())
    }
}

impl<V: Clone + Default + PartialEq> SettingsPlan<V> {
    pub fn new(
        source: &BTreeMap<SettingId, V>,
        local: &BTreeMap<SettingId, V>,
        noted: &BTreeMap<SettingId, V>,
    ) -> Self {
        let mut plan = SettingsPlan::default();
        let gone = noted.keys().filter(|id| !source.contains_key(*id));
        for id in source.keys().chain(gone) {
            let [wanted, present, note] = [source, local, noted].map(|quotas| quotas.get(id));
            let entry = |value: Option<&V>| (id.clone(), value.cloned());
            if present == wanted {
                // An equal quota without a note is the operator's, and stays when the source removes its own.
                if note.is_some() && note != wanted {
                    plan.notes.push(entry(wanted));
                }
            } else if present.is_none() {
                if note != wanted {
                    plan.claims.push(entry(wanted));
                }
                plan.changes.push(entry(wanted));
            } else if present == note {
                plan.changes.push(entry(wanted));
                plan.notes.push(entry(wanted));
            } else {
                plan.notes.extend(note.map(|_| entry(None)));
                plan.conflicts.extend(wanted.map(|_| id.clone()));
            }
        }
        plan
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id() -> SettingId {
        let entity = [("user", Some("CN=a,\"b\"")), ("client-id", None)];
        SettingId {
            entity: entity
                .map(|(kind, name)| (kind.to_owned(), name.map(str::to_owned)))
                .into(),
            key: "producer_byte_rate".to_owned(),
        }
    }

    /// The quota and its note after a pass that makes only the first `step_count` of its three steps.
    fn pass(wanted: Option<f64>, state: [Option<f64>; 2], step_count: usize) -> [Option<f64>; 2] {
        let quotas = |value: Option<f64>| Quotas::from_iter(value.map(|value| (id(), value)));
        let plan = SettingsPlan::new(&quotas(wanted), &quotas(state[0]), &quotas(state[1]));
        let mut state = state;
        for (at, step) in [(1, plan.claims), (0, plan.changes), (1, plan.notes)]
            .into_iter()
            .take(step_count)
        {
            if let Some((_, value)) = step.first() {
                state[at] = *value;
            }
        }
        state
    }

    /// Breaks in production: after a change of the controller, a copied quota no longer follows the source.
    #[test]
    fn a_quota_follows_the_source_across_crashes() {
        for step_count in 0..=3 {
            let mut state = [None, None];
            for wanted in [Some(1.0), Some(2.0), None] {
                state = pass(wanted, pass(wanted, state, step_count), 3);
                assert_eq!(state, [wanted, wanted], "crash after {step_count} steps");
            }
        }
    }

    /// Breaks in production: the link overwrites or removes a quota that the operator has set.
    #[test]
    fn the_operators_quota_stays() {
        for wanted in [Some(1.0), Some(7.0), None] {
            assert_eq!(pass(wanted, [Some(7.0), None], 3), [Some(7.0), None]);
        }
        for wanted in [Some(1.0), Some(2.0), None] {
            assert_eq!(pass(wanted, [Some(7.0), Some(1.0)], 3), [Some(7.0), None]);
        }
    }

    /// Breaks in production: a later release does not recognise the quotas that the link has added.
    #[test]
    fn the_key_of_a_note_keeps_its_format() {
        let key = r#"[{"client-id":null,"user":"CN=a,\"b\""},"producer_byte_rate"]"#;
        assert_eq!(id().to_note(QUOTA_NOTES), format!("quota.{key}"));
        assert_eq!(SettingId::from_note(key), Some(id()));
    }
}
