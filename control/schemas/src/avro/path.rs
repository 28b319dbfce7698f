//! The place in a schema or a record that a message is about.

use std::fmt;

/// A message shows only the end of a longer path.
const STEPS_SHOWN_MAX: usize = 16;
/// A message shows only the start of a longer name or value.
const CHARACTERS_SHOWN_MAX: usize = 100;

/// Field names, map keys and array indexes, printed as `/address/lines/0`.
#[derive(Clone, Default)]
pub(super) struct Path<'a>(Vec<Step<'a>>);

#[derive(Clone, Copy)]
enum Step<'a> {
    Name(&'a str),
    Index(usize),
}

impl<'a> Path<'a> {
    pub fn push(&mut self, name: &'a str) {
        self.0.push(Step::Name(name));
    }

    pub fn push_index(&mut self, index: usize) {
        self.0.push(Step::Index(index));
    }

    pub fn pop(&mut self) {
        self.0.pop();
    }

    pub fn depth(&self) -> usize {
        self.0.len()
    }

    pub fn truncate(&mut self, depth: usize) {
        self.0.truncate(depth);
    }

    /// The message for an error at this place.
    pub fn locate(&self, reason: &str) -> String {
        if self.0.is_empty() {
            reason.to_owned()
        } else {
            format!("field {self}: {reason}")
        }
    }
}

impl fmt::Display for Path<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let hidden = self.0.len().saturating_sub(STEPS_SHOWN_MAX);
        if self.0.is_empty() {
            formatter.write_str("/")?;
        } else if hidden > 0 {
            formatter.write_str("...")?;
        }
        self.0[hidden..].iter().try_for_each(|step| match step {
            Step::Name(name) => write!(formatter, "/{}", shown(name)),
            Step::Index(index) => write!(formatter, "/{index}"),
        })
    }
}

/// A user's text for a message: short, and without control characters.
pub(super) fn shown(text: &str) -> String {
    match text.char_indices().nth(CHARACTERS_SHOWN_MAX) {
        Some((end, _)) => format!("{}...", text[..end].escape_debug()),
        None => text.escape_debug().to_string(),
    }
}
