//! The content of the simulated store, and the record of its changes.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hasher};

use bytes::Bytes;

use crate::bucket::{BucketError, Condition, Listed, Object, Version};

/// An object was written or deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The client that sent the request.
    pub client: usize,
    pub key: String,
    /// `None`: the object was deleted.
    pub bytes: Option<Bytes>,
}

#[derive(Default)]
pub(super) struct Objects {
    pub(super) by_key: BTreeMap<String, Bytes>,
    pub(super) changes: Vec<Change>,
}

impl Objects {
    pub(super) fn get(&self, key: &str) -> Result<Object, BucketError> {
        let bytes = self.by_key.get(key).ok_or(BucketError::NotFound)?;
        Ok(Object {
            version: version_of(bytes),
            bytes: bytes.clone(),
        })
    }

    pub(super) fn put(
        &mut self,
        client: usize,
        key: &str,
        bytes: &Bytes,
        condition: Option<&Condition>,
    ) -> Result<Version, BucketError> {
        let found = self.by_key.get(key);
        let is_met = match condition {
            None => true,
            Some(Condition::Absent) => found.is_none(),
            Some(Condition::Matches(version)) => found.is_some_and(|found| version_of(found) == *version),
        };
        if !is_met {
            return Err(BucketError::ConditionFailed);
        }
        self.by_key.insert(key.to_owned(), bytes.clone());
        self.note(client, key, Some(bytes.clone()));
        Ok(version_of(bytes))
    }

    pub(super) fn delete(&mut self, client: usize, key: &str) {
        if self.by_key.remove(key).is_some() {
            self.note(client, key, None);
        }
    }

    pub(super) fn list(&self, folder: &str) -> Vec<Listed> {
        let prefix = prefix_of(folder);
        let objects = self.by_key.iter().filter(|(key, _)| key.starts_with(&prefix));
        let listed = objects.map(|(key, bytes)| Listed {
            key: key.clone(),
            size_bytes: bytes.len() as u64,
        });
        listed.collect()
    }

    pub(super) fn list_folders(&self, folder: &str) -> Vec<String> {
        let prefix = prefix_of(folder);
        let name_of = |key: &String| Some(key.strip_prefix(&prefix)?.split_once('/')?.0.to_owned());
        let mut names: Vec<String> = self.by_key.keys().filter_map(name_of).collect();
        names.dedup();
        names
    }

    fn note(&mut self, client: usize, key: &str, bytes: Option<Bytes>) {
        let key = key.to_owned();
        self.changes.push(Change { client, key, bytes });
    }
}

fn prefix_of(folder: &str) -> String {
    match folder {
        "" => String::new(),
        folder => format!("{folder}/"),
    }
}

/// As in S3, equal bytes have equal versions.
fn version_of(bytes: &[u8]) -> Version {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    Version::new(format!("{:016x}", hasher.finish()))
}
