//! Registers versions of one cluster's registry in that of another, with all that they refer to.

use std::collections::BTreeMap;

use client::Tries;
use serde_json::{Value, json};

use super::entry::{Deleted, Entry, Reference};
use super::registry::{Registry, escaped, unless_missing};
use crate::Error;

/// Ends a circle of references, which only an import can create. A guess: far deeper than any chain of imports.
const DEPTH_MAX: usize = 64;

/// A version of a subject in the source's registry.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Place {
    pub subject: String,
    pub version: i32,
}

/// A version in the destination's registry.
#[derive(Debug, Clone, Copy)]
pub struct Exported {
    pub id: i32,
    pub guid: Option<[u8; 16]>,
    version: i32,
}

pub struct Exporter<'a> {
    from: Registry<'a>,
    to: Registry<'a>,
    /// With the subject in the destination. It has at most the versions of the source.
    done: BTreeMap<(Place, String), Exported>,
}

impl<'a> Exporter<'a> {
    pub fn new(from: Registry<'a>, to: Registry<'a>) -> Exporter<'a> {
        Exporter {
            from,
            to,
            done: BTreeMap::new(),
        }
    }

    /// Partitions are read in any order. Without this, an old version could become the latest one, or be incompatible with it.
    ///
    /// A version that the destination rejects is left out: perhaps no record needs it.
    pub async fn earlier_versions(&mut self, place: &Place, subject: &str) -> Result<(), Error> {
        let versions = match self.from.versions(&place.subject, Deleted::Hidden).await {
            Err(Error::Registry(error)) if error.status < 500 => Vec::new(),
            versions => versions?,
        };
        for version in versions.into_iter().filter(|version| *version < place.version) {
            let earlier = Place {
                version,
                ..place.clone()
            };
            match self.export(&earlier, subject, 0).await {
                Err(Error::Registry(error)) if error.status < 500 => {}
                exported => _ = exported?,
            }
        }
        Ok(())
    }

    /// Finds the version in `subject` of the destination, or else registers it there.
    pub async fn version(&mut self, place: &Place, subject: &str) -> Result<Exported, Error> {
        self.export(place, subject, 0).await
    }

    async fn export(&mut self, place: &Place, subject: &str, depth: usize) -> Result<Exported, Error> {
        let key = (place.clone(), subject.to_owned());
        if let Some(exported) = self.done.get(&key) {
            return Ok(*exported);
        }
        if depth > DEPTH_MAX {
            let why = format!("the references to subject {subject} are more than {DEPTH_MAX} levels deep");
            return Err(Error::Schema(why));
        }
        let target = format!(
            "/subjects/{}/versions/{}?deleted=true",
            escaped(&place.subject),
            place.version
        );
        let original = self.from.get(&target).await?;
        let entry = Entry::of(&original)?;
        let mut references = Vec::new();
        for reference in entry.references {
            let below = Place {
                subject: reference.subject_below(&place.subject),
                version: reference.version,
            };
            let Exported { version, .. } = Box::pin(self.export(&below, &below.subject, depth + 1)).await?;
            references.push(Reference { version, ..reference }.to_json());
        }
        let mut request =
            json!({"schema": entry.text, "schemaType": entry.format.name(), "references": references});
        for name in ["metadata", "ruleSet"]
            .into_iter()
            .filter(|name| !original[name].is_null())
        {
            request[name] = original[name].clone();
        }
        // A lookup comes first, because it also works in a registry that mirrors the source's, and accepts no writes.
        let path = format!("/subjects/{}", escaped(subject));
        let lookup = format!("{path}?deleted={}", original["deleted"] == true);
        let answer = match unless_missing(self.post(&lookup, &request).await)? {
            Some(found) => found,
            None => self.post(&format!("{path}/versions"), &request).await?,
        };
        let Entry {
            id, guid, version, ..
        } = Entry::of(&answer)?;
        let guid = guid.and_then(|text| u128::from_str_radix(&text.replace('-', ""), 16).ok());
        let exported = Exported {
            id,
            guid: guid.map(u128::to_be_bytes),
            version,
        };
        self.done.insert(key, exported);
        Ok(exported)
    }

    /// A lookup or a registration may be sent twice.
    async fn post(&self, target: &str, request: &Value) -> Result<Value, Error> {
        let mut tries = Tries::new(self.to.0.timeout());
        loop {
            match self.to.send("POST", target, Some(request)).await {
                Err(Error::Ask(error)) if tries.pause(&error).await => {}
                answer => return answer,
            }
        }
    }
}
