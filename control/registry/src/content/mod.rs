//! The content behind a schema id: a text, its references, its metadata and its rules.

mod metadata;
mod rule_set;

use std::sync::atomic::AtomicU32;

use md5::{Digest, Md5};
use schemas::Format;
use serde::{Deserialize, Serialize};

use crate::coercion::{integer, text};

pub(crate) use metadata::Metadata;
pub(crate) use rule_set::RuleSet;

pub(crate) type Guid = [u8; 16];

/// The version that stands for the latest one, in paths, requests and references.
pub(crate) const LATEST: i32 = -1;

#[derive(Debug)]
pub(crate) struct Content {
    pub format: Format,
    pub text: Box<str>,
    pub guid: Guid,
    /// A hash of the normalised text, or 0 before the first comparison. With it, a lookup parses only the versions that may match.
    pub fingerprint: AtomicU32,
    /// Most schemas have none, and then pay one pointer.
    extras: Option<Box<Extras>>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Extras {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub references: Vec<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub metadata: Option<Box<Metadata>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule_set: Option<Box<RuleSet>>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Reference {
    #[serde(default, deserialize_with = "text")]
    pub name: Box<str>,
    #[serde(default, deserialize_with = "text")]
    pub subject: Box<str>,
    #[serde(default, deserialize_with = "integer")]
    pub version: i32,
}

static NO_EXTRAS: Extras = Extras {
    references: Vec::new(),
    metadata: None,
    rule_set: None,
};

impl Content {
    pub fn new(format: Format, text: &str, mut extras: Extras) -> Content {
        extras.references.shrink_to_fit();
        Content {
            format,
            text: text.into(),
            guid: guid_of(text, &extras),
            fingerprint: AtomicU32::new(0),
            extras: (extras != NO_EXTRAS).then(|| Box::new(extras)),
        }
    }

    /// A copy with the same guid.
    pub fn duplicate(&self) -> Content {
        Content {
            guid: self.guid,
            ..Content::new(self.format, &self.text, self.extras().clone())
        }
    }

    pub fn extras(&self) -> &Extras {
        self.extras.as_deref().unwrap_or(&NO_EXTRAS)
    }

    /// Whether the text has the words with which a schema tags a record or a field.
    pub fn may_have_tags(&self) -> bool {
        let has = |word| self.text.contains(word);
        match self.format {
            Format::Avro | Format::Json => has("\"confluent:tags\""),
            Format::Protobuf => (has("field_meta") || has("message_meta")) && has("tags"),
        }
    }

    pub fn references(&self) -> &[Reference] {
        &self.extras().references
    }
}

/// Equal guids prove nothing: MD5 has collisions, and the guid does not cover the format.
impl PartialEq for Content {
    fn eq(&self, other: &Content) -> bool {
        self.format == other.format && self.text == other.text && self.extras == other.extras
    }
}

impl Extras {
    pub fn property(&self, name: &str) -> Option<&str> {
        self.metadata.as_ref()?.properties.get(name).map(String::as_str)
    }
}

/// Confluent's guid. Records name their schema by it, so it must be the same for a topic that is taken over.
pub(crate) fn guid_of(text: &str, extras: &Extras) -> Guid {
    let mut hash = Md5::new();
    hash.update(text);
    for reference in &extras.references {
        hash.update(&*reference.name);
        hash.update(&*reference.subject);
        hash.update(reference.version.to_be_bytes());
    }
    if let Some(metadata) = &extras.metadata {
        hash.update([1]);
        metadata.hash(&mut hash);
    }
    if let Some(rule_set) = &extras.rule_set {
        hash.update([1]);
        rule_set.hash(&mut hash);
    }
    hash.finalize().into()
}
