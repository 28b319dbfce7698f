//! The parsing that one request causes, within a budget.

use std::cell::Cell;
use std::hash::{DefaultHasher, Hasher};
use std::sync::Arc;
use std::sync::atomic::Ordering;

use schemas::{Format, Schema, Strictness};

use super::references::{Resolved, resolve};
use crate::content::{Content, Reference};
use crate::error::{Code, Refusal};
use crate::limits::MAX_PARSED_BYTES;
use crate::state::{SchemaId, State};

pub(crate) struct Parser<'a> {
    state: &'a State,
    parsed_bytes: Cell<usize>,
}

impl<'a> Parser<'a> {
    pub fn new(state: &'a State) -> Parser<'a> {
        Parser {
            state,
            parsed_bytes: Cell::new(0),
        }
    }

    pub fn parse(
        &self,
        context: &str,
        format: Format,
        text: &str,
        references: &[Reference],
        strictness: Strictness,
    ) -> Result<Schema, Refusal> {
        self.parse_resolved(
            format,
            text,
            &resolve(self.state, context, format, references)?,
            strictness,
        )
    }

    pub fn parse_content(&self, context: &str, content: &Content) -> Result<Schema, Refusal> {
        self.parse(
            context,
            content.format,
            &content.text,
            content.references(),
            Strictness::Stored,
        )
    }

    /// A registered schema.
    pub fn stored(&self, id: SchemaId) -> Result<Arc<Schema>, Refusal> {
        if let Some(schema) = self.state.cache.borrow_mut().get(id) {
            return Ok(schema);
        }
        let content = self.state.content(id);
        let resolved = resolve(
            self.state,
            self.state.context_name(id),
            content.format,
            content.references(),
        )?;
        let schema =
            Arc::new(self.parse_resolved(content.format, &content.text, &resolved, Strictness::Stored)?);
        if !resolved.has_latest {
            self.state
                .cache
                .borrow_mut()
                .insert(id, schema.clone(), content.text.len() + resolved.bytes);
        }
        Ok(schema)
    }

    /// The [`fingerprint`] of a registered schema. Only the first call parses it.
    pub fn stored_fingerprint(&self, id: SchemaId) -> Result<u32, Refusal> {
        let known = &self.state.content(id).fingerprint;
        if known.load(Ordering::Relaxed) == 0 {
            known.store(
                fingerprint(&self.stored(id)?.normalized_text()),
                Ordering::Relaxed,
            );
        }
        Ok(known.load(Ordering::Relaxed))
    }

    /// Counts work that grows with the length of a text.
    pub fn charge(&self, bytes: usize) -> Result<(), Refusal> {
        self.parsed_bytes
            .set(self.parsed_bytes.get().saturating_add(bytes));
        if self.parsed_bytes.get() > MAX_PARSED_BYTES {
            return Err(Code::Timeout.because(format!(
                "The request needs more than {MAX_PARSED_BYTES} bytes of schemas parsed or compared. If it fails again, \
                 delete old versions of the subject, or choose a compatibility level that is not transitive"
            )));
        }
        Ok(())
    }

    fn parse_resolved(
        &self,
        format: Format,
        text: &str,
        resolved: &Resolved<'_>,
        strictness: Strictness,
    ) -> Result<Schema, Refusal> {
        self.charge(text.len() + resolved.bytes)?;
        Schema::parse(format, text, &resolved.texts, strictness)
            .map_err(|error| Code::InvalidSchema.because(format!("Invalid {format} schema: {error}")))
    }
}

/// Never 0, and the same in every run.
pub(crate) fn fingerprint(normalized_text: &str) -> u32 {
    let mut hasher = DefaultHasher::new();
    hasher.write(normalized_text.as_bytes());
    (hasher.finish() as u32).max(1)
}
