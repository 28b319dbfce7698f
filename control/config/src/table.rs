//! Looks up rows of the table.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use types::LeanCollect;

use super::property::{Owner, Property, Section};
use super::section;

/// A tree, not a hash map: the random seed of a hash map would make the first run of a simulated seed differ
/// from later ones.
static INDEX: LazyLock<BTreeMap<(Owner, &'static str), &'static Property>> = LazyLock::new(|| {
    let rows = section::ALL
        .iter()
        .flat_map(|section| section.rows.iter().map(|row| ((section.owner, row.name), row)));
    rows.lean_collect()
});

/// The sections in the order of the documentation.
pub fn sections() -> &'static [&'static Section] {
    section::ALL
}

pub fn find(owner: Owner, name: &str) -> Option<&'static Property> {
    // The map is covariant in its keys, so the name need not be static.
    let index: &BTreeMap<(Owner, &str), &'static Property> = &INDEX;
    index.get(&(owner, name)).copied()
}

/// All rows of one owner.
pub fn rows(owner: Owner) -> impl Iterator<Item = &'static Property> {
    section::ALL
        .iter()
        .filter(move |section| section.owner == owner)
        .flat_map(|section| section.rows)
}

/// A row that the code uses by name. The first test that uses a missing row fails.
pub(super) fn known(owner: Owner, name: &'static str) -> &'static Property {
    find(owner, name).unwrap_or_else(|| panic!("no row {name} in the property table of {owner:?}"))
}

#[cfg(test)]
mod tests {
    use super::super::property::Applies;
    use super::super::value::Kind;
    use super::*;

    #[test]
    fn every_default_is_valid_for_its_row() {
        // A default outside its own bounds could not be described or set again.
        for section in sections() {
            for row in section.rows {
                if let Some(text) = row.default {
                    let value = row
                        .parse(text)
                        .unwrap_or_else(|error| panic!("{}: {error}", row.name));
                    assert_eq!(row.default_value(), Some(value.clone()), "{}", row.name);
                    assert_eq!(value.to_string(), text, "{}: not in Kafka's text form", row.name);
                }
            }
        }
    }

    #[test]
    fn every_name_is_unique_for_its_owner() {
        let count: usize = sections().iter().map(|section| section.rows.len()).sum();
        assert_eq!(count, INDEX.len());
    }

    #[test]
    fn every_row_is_documented_and_its_synonyms_exist() {
        for section in sections() {
            for row in section.rows {
                assert!(
                    row.documentation.ends_with('.') && row.documentation.len() > 10,
                    "{}",
                    row.name
                );
                for synonym in row.synonyms {
                    // Times may be long in one row and int in the other. All other kinds must be equal.
                    let number = |kind| matches!(kind, Kind::Int | Kind::Long);
                    let other = known(Owner::Broker, synonym.name).kind;
                    assert!(
                        other == row.kind || (number(other) && number(row.kind)),
                        "{}",
                        row.name
                    );
                }
            }
        }
    }

    #[test]
    fn a_flag_belongs_to_one_property() {
        let mut flags: Vec<_> = rows(Owner::Broker).filter_map(|row| row.flag).collect();
        flags.sort_unstable();
        assert_eq!(
            flags,
            [
                "--admin",
                "--advertise",
                "--cores",
                "--data-dir",
                "--listen",
                "--node-id",
                "--schema-registry",
                "--store"
            ]
        );
    }

    #[test]
    fn topic_rows_apply_like_their_broker_rows() {
        // If a topic row claims an effect and its broker row does not, or the other way round, the
        // documentation is wrong.
        for row in rows(Owner::Topic).chain(rows(Owner::Group)) {
            for synonym in row.synonyms {
                let broker = known(Owner::Broker, synonym.name);
                assert_eq!(
                    row.applies == Applies::Yes,
                    broker.applies == Applies::Yes,
                    "{}",
                    row.name
                );
            }
        }
    }
}
