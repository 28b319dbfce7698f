//! The regular expressions of `pattern` and `patternProperties`.
//!
//! Matching takes linear time, so look-around and backreferences are not supported. A schema may have them:
//! such a pattern is stored and compared as text, but never matched.

use std::collections::BTreeMap;

use regex_automata::nfa::thompson::{self, pikevm};

use super::budget::{Budget, steps_for};
use super::ecma::{Untranslatable, translate};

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
pub(super) fn fault(pattern: &str) -> Option<&'static str> {
    if pattern.len() > MAX_PATTERN_BYTES {
        return None;
    }
    match translate(pattern) {
        Err(Untranslatable::Invalid(reason)) => Some(reason),
        Ok(_) | Err(Untranslatable::Unsupported) => None,
    }
}

fn compile(pattern: &str) -> Option<(pikevm::PikeVM, pikevm::Cache)> {
    let config = thompson::Config::new()
        .nfa_size_limit(Some(MAX_COMPILED_BYTES))
        .which_captures(thompson::WhichCaptures::Implicit);
    let machine = pikevm::PikeVM::builder()
        .thompson(config)
        .build(&translate(pattern).ok()?)
        .ok()?;
    let cache = machine.create_cache();
    Some((machine, cache))
}

/// The longest patterns in common use, for IPv6 addresses and URLs, have about 1,000 bytes.
const MAX_PATTERN_BYTES: usize = 4096;
const MAX_COMPILED_BYTES: usize = 128 << 10;
const MAX_COMPILED: usize = 256;
/// One budget compiles some hundred usual patterns. The price is high because folding the case of a Unicode
/// class is slow.
const COMPILE_STEPS: usize = 5000;
const COMPILE_STEPS_PER_BYTE: usize = 300;
