//! The direct and indirect references of a schema.

use std::collections::BTreeSet;

use schemas::{Format, Referenced};

use crate::content::{LATEST, Reference};
use crate::error::{Code, Refusal};
use crate::limits::{MAX_REFERENCED_BYTES, MAX_REFERENCES};
use crate::state::{SchemaId, State};
use crate::subject;

#[derive(Default)]
pub(crate) struct Resolved<'a> {
    /// Each name once, dependencies first. If two references have one name, the first wins, as in Confluent's server.
    pub texts: Vec<Referenced<'a>>,
    pub bytes: usize,
    /// Whether a reference names the latest version, so that its text can change.
    pub has_latest: bool,
}

/// Walks depth first with a stack of its own: a chain of references is as long as its author likes.
pub(crate) fn resolve<'a>(
    state: &'a State,
    context: &str,
    format: Format,
    references: &'a [Reference],
) -> Result<Resolved<'a>, Refusal> {
    let mut resolved = Resolved::default();
    let mut names = BTreeSet::new();
    let mut direct = references.iter();
    let mut path: Vec<(SchemaId, Referenced<'a>, std::slice::Iter<'a, Reference>)> = Vec::new();
    let mut on_path = BTreeSet::new();
    loop {
        let (context, next) = match path.last_mut() {
            Some((parent, _, rest)) => (state.context_name(*parent), rest.next()),
            None => (context, direct.next()),
        };
        let Some(reference) = next else {
            let Some((schema, text, _)) = path.pop() else {
                return Ok(resolved);
            };
            on_path.remove(&schema);
            resolved.texts.push(text);
            continue;
        };
        let version = state.version(&subject::qualify(context, &reference.subject), reference.version);
        let schema = version
            .ok_or_else(|| invalid(reference, "does not exist"))?
            .schema;
        if on_path.contains(&schema) {
            return Err(invalid(reference, "is part of a circle of references"));
        }
        if !names.insert(&*reference.name) {
            continue;
        }
        let content = state.content(schema);
        if content.format != format {
            return Err(invalid(
                reference,
                &format!("has the type {}, not {format}", content.format),
            ));
        }
        resolved.bytes += content.text.len();
        resolved.has_latest |= reference.version == LATEST;
        if names.len() > MAX_REFERENCES || resolved.bytes > MAX_REFERENCED_BYTES {
            return Err(Code::InvalidSchema.because(format!(
                "Invalid schema: its direct and indirect references exceed {MAX_REFERENCES} schemas or \
                 {MAX_REFERENCED_BYTES} bytes"
            )));
        }
        on_path.insert(schema);
        path.push((
            schema,
            Referenced {
                name: &reference.name,
                text: &content.text,
            },
            content.references().iter(),
        ));
    }
}

pub(crate) fn invalid(reference: &Reference, fault: &str) -> Refusal {
    let Reference {
        name,
        subject,
        version,
    } = reference;
    Code::InvalidSchema.because(format!(
        "Invalid reference '{name}': version {version} of subject '{subject}' {fault}"
    ))
}
