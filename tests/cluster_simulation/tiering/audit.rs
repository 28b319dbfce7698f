//! Checks every change of the bucket, in the order in which the store has applied them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use engine::batch::Batches;
use reactor::sim::seeds::Violation;
use tiered::bucket::simulated::Change;
use tiered::format::{Entry, Indexes, Manifest, Object, Page, PartitionFolder};

use super::history::History;
use crate::access::TOPIC;
use crate::invariants::{DEPOSED_WRITER, NAMED_OBJECTS, NO_HOLE};

/// The latest manifest of a partition.
struct Listing {
    folder: PartitionFolder,
    manifest: Manifest,
    /// The broker that wrote it.
    client: usize,
    /// The entries of its pages, and its own.
    entries: Vec<Entry>,
    keys: BTreeSet<String>,
}

pub struct Audit {
    history: History,
    objects: BTreeMap<String, Bytes>,
    listings: BTreeMap<usize, Listing>,
}

impl Audit {
    pub fn new(history: History) -> Audit {
        Audit {
            history,
            objects: BTreeMap::new(),
            listings: BTreeMap::new(),
        }
    }

    pub fn check(&mut self, change: Change, now_ms: i64) -> Result<(), Violation> {
        let Change { client, key, bytes } = change;
        let Some((partition, folder)) = partition_of(&key) else {
            return Ok(());
        };
        let listing = self.listings.get(&partition);
        let is_named = listing.is_some_and(|listing| listing.keys.contains(&key));
        let broker = client + 1;
        match bytes {
            Some(bytes) if key == folder.manifest() => {
                let manifest = Manifest::parse(&bytes)
                    .map_err(|error| violation(NO_HOLE, format!("broker {broker} writes {key}: {error}")))?;
                let listing = self.list(folder, manifest, client)?;
                self.replace(partition, listing, now_ms)?;
                self.objects.insert(key, bytes);
            }
            Some(bytes) => {
                let old = self.objects.insert(key.clone(), bytes.clone());
                require(old.is_none_or(|old| old == bytes), NAMED_OBJECTS, || {
                    format!("broker {broker} writes other bytes to {key}")
                })?;
            }
            None => {
                require(!is_named, NAMED_OBJECTS, || {
                    format!("broker {broker} deletes {key}")
                })?;
                let is_garbage = listing.is_some_and(|listing| listing.is_garbage(&key));
                self.history.reached(if is_garbage {
                    "deleted-garbage"
                } else {
                    "deleted-orphan"
                });
                self.objects.remove(&key);
            }
        }
        Ok(())
    }

    /// The objects of the topic that no manifest names. Those from before an unclean election may stay.
    pub fn orphans(&self) -> Vec<&String> {
        let may_stay = |listing: &Listing, key: &String| {
            let writer = listing.folder.object_of(key).map(|object| object.name().writer);
            listing.keys.contains(key)
                || writer.is_some_and(|writer| Some(writer) < listing.manifest.first_writer)
        };
        let is_orphan = |key: &&String| !self.listings.values().any(|listing| may_stay(listing, key));
        self.objects.keys().filter(is_orphan).collect()
    }

    fn object(&self, key: &str) -> Result<&Bytes, Violation> {
        let missing = || {
            violation(
                NAMED_OBJECTS,
                format!("a manifest names {key}, which does not exist"),
            )
        };
        self.objects.get(key).ok_or_else(missing)
    }

    fn list(&self, folder: PartitionFolder, manifest: Manifest, client: usize) -> Result<Listing, Violation> {
        let mut entries = Vec::new();
        for page in &manifest.pages {
            let key = folder.page(page.name);
            let listed = Page::parse(self.object(&key)?).and_then(|parsed| parsed.into_listed(page));
            entries.extend(listed.map_err(|error| violation(NO_HOLE, format!("{key}: {error}")))?);
            self.history.reached("page");
        }
        entries.extend(&manifest.entries);
        let pages = manifest.pages.iter().map(|page| Object::Page(page.name));
        let objects = pages.chain(entries.iter().map(|entry| Object::Segment(entry.name)));
        let keys = objects.flat_map(|object| folder.keys_of(object));
        Ok(Listing {
            keys: keys.chain([folder.manifest()]).collect(),
            folder,
            manifest,
            client,
            entries,
        })
    }

    fn replace(&mut self, partition: usize, new: Listing, now_ms: i64) -> Result<(), Violation> {
        let old = self.listings.get(&partition);
        if let Some(old) = old {
            old.check_writer(&new)?;
            if !self.history.topic.is_switched_off {
                old.check_list(&new)?;
            }
        }
        let is_new = |entry: &&Entry| old.is_none_or(|old| !old.entries.contains(entry));
        for entry in new.entries.iter().filter(is_new) {
            self.check_segment(partition, &new.folder, entry)?;
            self.history.reached("upload");
        }
        self.history.set_tiered_end(partition, new.manifest.end.0);
        self.history
            .check_start(partition, new.manifest.log_start.0, now_ms, "the manifest");
        self.listings.insert(partition, new);
        Ok(())
    }

    /// The objects must have exactly the offsets of their entry.
    fn check_segment(
        &self,
        partition: usize,
        folder: &PartitionFolder,
        entry: &Entry,
    ) -> Result<(), Violation> {
        let key = folder.segment(entry.name);
        let indexes = Indexes::parse(self.object(&folder.indexes(entry.name))?);
        let checked = indexes.and_then(|indexes| indexes.check_against(entry));
        checked.map_err(|error| violation(NO_HOLE, format!("indexes of {key}: {error}")))?;
        let (bytes, mut next) = (self.object(&key)?, entry.base_offset);
        for batch in Batches::new(bytes) {
            let batch = batch.and_then(|batch| batch.verify_crc().map(|()| batch));
            let batch = batch.map_err(|error| violation(NO_HOLE, format!("{key}: {error}")))?;
            let base = batch.base_offset();
            // DeleteRecords can move the start of an empty list into a batch.
            let is_first = next == entry.base_offset && base < next && next < batch.next_offset();
            require(base == next || is_first, NO_HOLE, || {
                format!("{key} has a batch at {base}, expected {next}")
            })?;
            self.history.saw(partition, &batch, true);
            next = batch.next_offset();
        }
        require(
            next == entry.end && bytes.len() as u64 == entry.size_bytes,
            NO_HOLE,
            || format!("{key} ends at {next} after {} bytes: {entry:?}", bytes.len()),
        )
    }
}

impl Listing {
    fn is_garbage(&self, key: &str) -> bool {
        let object = self.folder.object_of(key);
        self.manifest
            .garbage
            .iter()
            .any(|garbage| Some(garbage.object) == object)
    }

    fn check_writer(&self, new: &Listing) -> Result<(), Violation> {
        let (folder, before, after) = (&self.folder, &self.manifest, &new.manifest);
        let is_same_leader = after.writer == before.writer && new.client == self.client;
        require(
            after.writer > before.writer || is_same_leader,
            DEPOSED_WRITER,
            || {
                let (broker, other) = (new.client + 1, self.client + 1);
                format!(
                    "{folder}: broker {broker} ({}) writes after broker {other} ({})",
                    after.writer, before.writer
                )
            },
        )
    }

    /// The list grows only at its end, and shrinks only below the log start.
    fn check_list(&self, new: &Listing) -> Result<(), Violation> {
        let (folder, before, after) = (&self.folder, &self.manifest, &new.manifest);
        let mut kept = self.entries.iter().filter(|entry| entry.end > after.log_start);
        let mut listed = new.entries.iter().filter(|entry| entry.end > after.log_start);
        let is_kept = kept.all(|entry| listed.next() == Some(entry));
        require(is_kept && after.log_start >= before.log_start, NO_HOLE, || {
            format!("{folder}: {before:?} is replaced by {after:?}")
        })
    }
}

/// The partition of the tiered topic to which a key belongs.
pub fn partition_of(key: &str) -> Option<(usize, PartitionFolder)> {
    let parts: Vec<&str> = key.splitn(5, '/').collect();
    let [_, "topics", topic, partition, _] = parts[..] else {
        return None;
    };
    let partition = partition.parse().ok().filter(|_| topic.starts_with(TOPIC))?;
    Some((partition, PartitionFolder::at(&parts[..4].join("/"))))
}

fn violation(invariant: &'static str, text: String) -> Violation {
    Violation { invariant, text }
}

fn require(rule: bool, invariant: &'static str, text: impl FnOnce() -> String) -> Result<(), Violation> {
    if rule {
        Ok(())
    } else {
        Err(violation(invariant, text()))
    }
}
