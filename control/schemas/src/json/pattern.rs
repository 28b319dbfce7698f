//! The regular expressions of `pattern` and `patternProperties`.
//!
//! Matching takes linear time, so look-around and backreferences are not supported. A schema may have them:
//! such a pattern is stored and compared as text, but never matched.

use std::collections::BTreeMap;

use regex_automata::nfa::thompson::{self, pikevm};
use regex_syntax::ast::{ErrorKind, parse::Parser};

use super::budget::{Budget, steps_for};

/// Compiled patterns by their text; none for a pattern that is not supported.
#[derive(Default)]
pub(super) struct Patterns(BTreeMap<String, Option<(pikevm::PikeVM, pikevm::Cache)>>);

impl Patterns {
    /// Whether `pattern` occurs in `text`. None if the pattern is not supported, or the budget is spent.
    pub(super) fn find(&mut self, pattern: &str, text: &str, budget: &mut Budget) -> Option<bool> {
        if !budget.spend(steps_for(pattern)) || pattern.len() > MAX_PATTERN_BYTES {
            return None;
        }
        if !self.0.contains_key(pattern) {
            if !budget.spend(COMPILE_STEPS + COMPILE_STEPS_PER_BYTE * pattern.len()) {
                return None;
            }
            if self.0.len() == MAX_COMPILED {
                self.0.pop_last();
            }
            self.0.insert(pattern.to_owned(), compile(pattern));
        }
        let (machine, cache) = self.0.get_mut(pattern)?.as_mut()?;
        // At worst every state sees every byte. Real patterns have few states alive at a time.
        let steps = (text.len() + 1).saturating_mul(machine.get_nfa().states().len()) / 32;
        budget.spend(steps).then(|| machine.is_match(cache, text))
    }
}

/// The fault of a pattern, if every dialect of regular expressions rejects it.
pub(super) fn fault(pattern: &str) -> Option<String> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return None;
    }
    let error = Parser::new().parse(pattern).err()?;
    let everywhere = matches!(
        error.kind(),
        ErrorKind::GroupUnclosed
            | ErrorKind::GroupUnopened
            | ErrorKind::ClassUnclosed
            | ErrorKind::RepetitionMissing
    );
    everywhere.then(|| error.kind().to_string())
}

fn compile(pattern: &str) -> Option<(pikevm::PikeVM, pikevm::Cache)> {
    let config = thompson::Config::new()
        .nfa_size_limit(Some(MAX_COMPILED_BYTES))
        .which_captures(thompson::WhichCaptures::Implicit);
    let machine = pikevm::PikeVM::builder()
        .thompson(config)
        .build(&translate(pattern))
        .ok()?;
    let cache = machine.create_cache();
    Some((machine, cache))
}

/// In JavaScript and Java, `\d` and `\w` are ASCII, and `\<` is a plain character.
fn translate(pattern: &str) -> String {
    let mut out = String::new();
    let mut characters = pattern.chars();
    while let Some(character) = characters.next() {
        if character != '\\' {
            out.push(character);
            continue;
        }
        match characters.next() {
            Some('d') => out.push_str("[0-9]"),
            Some('D') => out.push_str("[^0-9]"),
            Some('w') => out.push_str("[0-9A-Za-z_]"),
            Some('W') => out.push_str("[^0-9A-Za-z_]"),
            Some(plain @ ('<' | '>')) => out.push(plain),
            other => out.extend(['\\'].into_iter().chain(other)),
        }
    }
    out
}

/// The longest patterns in common use, for IPv6 addresses and URLs, have about 1,000 bytes.
const MAX_PATTERN_BYTES: usize = 4096;
const MAX_COMPILED_BYTES: usize = 128 << 10;
const MAX_COMPILED: usize = 256;
/// One budget compiles some hundred usual patterns. The price is high because folding the case of a Unicode
/// class is slow.
const COMPILE_STEPS: usize = 5000;
const COMPILE_STEPS_PER_BYTE: usize = 300;
