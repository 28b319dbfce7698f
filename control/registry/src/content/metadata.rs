//! The metadata of a schema. The registry stores it, and clients interpret it.

use std::collections::{BTreeMap, BTreeSet};

use md5::{Digest, Md5};
use serde::{Deserialize, Serialize};

use crate::coercion::{or_default, string_map};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Metadata {
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeMap::is_empty")]
    tags: BTreeMap<String, BTreeSet<String>>,
    #[serde(deserialize_with = "string_map", skip_serializing_if = "BTreeMap::is_empty")]
    pub properties: BTreeMap<String, String>,
    #[serde(deserialize_with = "or_default", skip_serializing_if = "BTreeSet::is_empty")]
    sensitive: BTreeSet<String>,
}

impl Metadata {
    /// The property that repeats the version. With it, a schema that is registered again gets a new id.
    pub const VERSION: &str = "confluent:version";

    /// Members of `above` replace those with the same name.
    pub fn merged(mut self, above: Metadata) -> Metadata {
        self.tags.extend(above.tags);
        self.properties.extend(above.properties);
        self.sensitive.extend(above.sensitive);
        self
    }

    /// Whether both are equal apart from [`Metadata::VERSION`].
    pub fn is_same_unversioned(&self, other: &Metadata) -> bool {
        let is_plain = |property: &(&String, &String)| property.0 != Metadata::VERSION;
        self.tags == other.tags
            && self.sensitive == other.sensitive
            && self
                .properties
                .iter()
                .filter(is_plain)
                .eq(other.properties.iter().filter(is_plain))
    }

    pub(super) fn hash(&self, hash: &mut Md5) {
        for (path, tags) in &self.tags {
            hash.update(path);
            tags.iter().for_each(|tag| hash.update(tag));
        }
        for (name, value) in &self.properties {
            hash.update(name);
            hash.update(value);
        }
        self.sensitive.iter().for_each(|name| hash.update(name));
    }
}
