//! A parsed JSON Schema.

use std::sync::{Mutex, PoisonError};

use super::graph::Graph;
use super::pattern::Patterns;
use super::{compatibility, load, validation};
use crate::value::Value;
use crate::{DataError, Incompatibility, Policy, Referenced, SchemaError, Strictness};

/// A schema with all its references. Confluent stores each of them in one record, by default of 1 MB.
const MAX_TEXT_BYTES: usize = 8 << 20;

pub(crate) struct JsonSchema {
    stored_text: String,
    normalized_text: String,
    graph: Graph,
    /// Compiled by `encode`, and kept for the next record.
    patterns: Mutex<Patterns>,
}

impl JsonSchema {
    pub(crate) fn parse(
        text: &str,
        references: &[Referenced<'_>],
        strictness: Strictness,
    ) -> Result<Self, SchemaError> {
        let bytes = text.len()
            + references
                .iter()
                .map(|reference| reference.text.len())
                .sum::<usize>();
        if bytes > MAX_TEXT_BYTES {
            return Err(SchemaError(format!(
                "the schema and its references have {bytes} bytes; the limit is {MAX_TEXT_BYTES}"
            )));
        }
        let mut root = Value::parse(text).map_err(|error| SchemaError(error.to_string()))?;
        let mut referenced = Vec::new();
        for Referenced { name, text } in references {
            let document = Value::parse(text)
                .map_err(|error| SchemaError(format!("reference {}: {error}", super::place::quoted(name))))?;
            referenced.push((*name, document));
        }
        let graph = load::load(&root, &referenced, strictness)?;
        root.respell_numbers_as_java();
        let mut normalized_text = String::new();
        root.write_sorted(&mut normalized_text);
        Ok(Self {
            stored_text: root.to_string(),
            normalized_text,
            graph,
            patterns: Mutex::default(),
        })
    }

    pub(crate) fn stored_text(&self) -> String {
        self.stored_text.clone()
    }

    pub(crate) fn normalized_text(&self) -> String {
        self.normalized_text.clone()
    }

    pub(crate) fn reads(&self, writer: &Self, policy: Policy) -> Vec<Incompatibility> {
        compatibility::reads(&self.graph, &writer.graph, policy)
    }

    /// Does not validate: serializers skip that by default, and their records must stay readable.
    pub(crate) fn decode(&self, payload: &[u8]) -> Result<String, DataError> {
        let text = str::from_utf8(payload).map_err(|error| {
            DataError(format!(
                "invalid JSON: byte {} is not valid UTF-8",
                error.valid_up_to()
            ))
        })?;
        Ok(document(text)?.to_string())
    }

    pub(crate) fn encode(&self, json: &str) -> Result<Vec<u8>, DataError> {
        let document = document(json)?;
        let mut patterns = self.patterns.lock().unwrap_or_else(PoisonError::into_inner);
        validation::validate(&self.graph, &document, &mut patterns)?;
        Ok(document.to_string().into_bytes())
    }
}

fn document(text: &str) -> Result<Value, DataError> {
    Value::parse(text).map_err(|error| DataError(error.to_string()))
}
