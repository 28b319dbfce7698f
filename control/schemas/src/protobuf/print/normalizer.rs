//! The names and options of a normalized text.

use std::collections::{BTreeMap, BTreeSet};

use crate::protobuf::limits::{Budget, excerpt};
use crate::protobuf::literal::{float, integer};
use crate::protobuf::names::search_cost;
use crate::protobuf::tree::{DEFAULT, Literal, Name, Setting};
use crate::protobuf::types::{Kind, Member, Types, in_brackets};

pub(super) struct Normalizer<'a> {
    pub types: &'a Types,
    pub budget: &'a mut Budget,
}

impl<'a> Normalizer<'a> {
    pub(super) fn resolve(&mut self, scope: &str, name: &str) -> Result<Kind, String> {
        self.budget.spend(search_cost(scope, name))?;
        self.types
            .resolve(scope, name)
            .ok_or_else(|| format!("unknown type {}", excerpt(name)))
    }

    /// Options are sorted by name. A declared extension gets its full name, and occurs once unless it is repeated.
    pub(super) fn options(&mut self, scope: &str, options: &[Setting]) -> Result<Vec<Setting>, String> {
        let mut by_name: BTreeMap<Name, (bool, Vec<Setting>)> = BTreeMap::new();
        for mut setting in options.iter().cloned() {
            let mut is_singular = false;
            if setting.is_custom
                && let Some((full_name, extension)) = self.extension(scope, &setting.name)?
            {
                (setting.name, setting.value) =
                    (self.budget.copy(full_name)?, without_members(setting.value));
                is_singular = !extension.is_repeated();
            }
            by_name
                .entry(setting.name.clone())
                .or_insert((is_singular, Vec::new()))
                .1
                .push(setting);
        }
        let mut normalized = Vec::new();
        for (is_singular, settings) in by_name.into_values() {
            for setting in if is_singular { merge(settings) } else { settings } {
                normalized.push(self.setting(scope, setting)?);
            }
        }
        Ok(normalized)
    }

    fn setting(&mut self, scope: &str, setting: Setting) -> Result<Setting, String> {
        let value = match setting.value {
            // Only here a list of one item stays a list.
            Literal::List(items) => Literal::List(self.items(scope, items)?),
            Literal::Word(word) if *setting.name == *DEFAULT && word.starts_with('.') => self.number(word)?,
            value => self.literal(scope, value)?,
        };
        Ok(Setting { value, ..setting })
    }

    fn literal(&mut self, scope: &str, literal: Literal) -> Result<Literal, String> {
        Ok(match literal {
            Literal::Word(word) if word.starts_with(|first: char| first.is_ascii_digit() || first == '-') => {
                self.number(word)?
            }
            Literal::Member(setting) => Literal::Member(Box::new(self.setting(scope, *setting)?)),
            Literal::List(items) => match <[_; 1]>::try_from(self.items(scope, items)?) {
                Ok([only]) => only,
                Err(items) => Literal::List(items),
            },
            Literal::Message(entries) => {
                let mut sorted = BTreeMap::new();
                for (mut key, value) in entries {
                    if let Some(name) = in_brackets(&key)
                        && let Some((_, extension)) = self.extension(scope, name)?
                    {
                        key = self.budget.copy(&extension.name)?;
                    }
                    let value = self.literal(scope, value)?;
                    if value != Literal::List(Vec::new()) {
                        sorted.entry(key).or_insert(value);
                    }
                }
                Literal::Message(sorted.into_iter().collect())
            }
            other => other,
        })
    }

    /// Pays for the digits that a number gains: `1e308` has 309 without its exponent.
    fn number(&mut self, word: Name) -> Result<Literal, String> {
        let written_bytes = word.len();
        let word = number(word);
        self.budget.spend(word.len().saturating_sub(written_bytes))?;
        Ok(Literal::Word(word))
    }

    fn items(&mut self, scope: &str, items: Vec<Literal>) -> Result<Vec<Literal>, String> {
        items.into_iter().map(|item| self.literal(scope, item)).collect()
    }

    fn extension(&mut self, scope: &str, name: &str) -> Result<Option<(&'a str, &'a Member)>, String> {
        self.budget.spend(search_cost(scope, name))?;
        Ok(self.types.resolve_extension(scope, name))
    }
}

/// Turns the value of `(a).b = 1` into that of `(a) = {b: 1}`.
fn without_members(value: Literal) -> Literal {
    match value {
        Literal::Member(setting) => Literal::Message(vec![(setting.name, without_members(setting.value))]),
        other => other,
    }
}

/// The one setting that several of a singular option make. Messages are merged, and any other value replaces the earlier ones.
fn merge(mut settings: Vec<Setting>) -> Vec<Setting> {
    let is_message = |setting: &&Setting| matches!(setting.value, Literal::Message(_));
    let message_count = settings.iter().rev().take_while(is_message).count();
    let settings = settings.split_off(settings.len() - message_count.max(1));
    if settings.len() == 1 {
        return settings;
    }
    let name = settings[0].name.clone();
    let mut by_key: BTreeMap<Name, Vec<Literal>> = BTreeMap::new();
    for setting in settings {
        if let Literal::Message(entries) = setting.value {
            entries
                .into_iter()
                .for_each(|(key, value)| by_key.entry(key).or_default().push(value));
        }
    }
    let entries = by_key.into_iter().map(|(key, mut values)| {
        if values.len() > 1 {
            let mut seen = BTreeSet::new();
            values = values
                .into_iter()
                .flat_map(Literal::into_items)
                .filter(|item| seen.insert(item.clone()))
                .collect();
        }
        (key, Literal::List(values))
    });
    vec![Setting {
        name,
        is_custom: true,
        value: Literal::Message(entries.collect()),
    }]
}

/// A number in decimal, without an exponent and with at most three places. Confluent really turns 0.0001 into 0.
///
/// A rounded number can be read as a float where the written one was not. The second round makes the text stable.
fn number(word: Name) -> Name {
    decimal(&word).map_or(word, |once| decimal(&once).unwrap_or(once).into())
}

fn decimal(word: &str) -> Option<String> {
    if let Some(value) = integer(word).filter(|_| word != "-0") {
        return Some(value.to_string());
    }
    let double = float(word).filter(|value| value.is_finite() && word.contains(['.', 'e', 'E']))?;
    // Java reads a number as a float if that has the same digits, and then prints the double of that float.
    let single = double as f32;
    let value = if format!("{single:e}") == format!("{double:e}") {
        single.into()
    } else {
        double
    };
    let shortest = value.to_string();
    if shortest
        .split_once('.')
        .is_none_or(|(_, places)| places.len() <= 3)
    {
        return Some(shortest);
    }
    Some(
        format!("{value:.3}")
            .trim_end_matches('0')
            .trim_end_matches('.')
            .to_owned(),
    )
}
