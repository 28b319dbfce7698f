//! The keys of the shared store.

use types::{BrokerId, Offset};

use crate::store::kv::{KeyRange, KeyValue};

/// All keys have a common prefix, without a `/` at its end.
#[derive(Clone, Debug)]
pub(super) struct Keys {
    prefix: String,
}

impl Keys {
    pub(super) fn new(prefix: &str) -> Keys {
        Keys {
            prefix: prefix.trim_end_matches('/').to_owned(),
        }
    }

    /// The cluster that would have a key with this name, and the key from which a search for other programs' keys continues.
    pub(super) fn owning(key: &str) -> Option<(Keys, String)> {
        let (folder, _) = key.rsplit_once('/')?;
        let keys = Keys::new(folder);
        let single = [
            keys.cluster_id(),
            keys.secret(),
            keys.controller(),
            keys.controller_epoch(),
            keys.log_head(),
            keys.moved(),
            keys.snapshot_head(),
        ];
        if single.iter().any(|own| own == key) || keys.move_checks().contains(key) {
            return Some((keys, format!("{key}\0")));
        }
        let mut folders = ["/brokers/ids", "/log", "/snap"].into_iter();
        let prefix = folders.find_map(|name| folder.strip_suffix(name))?;
        Some((Keys::new(prefix), KeyRange::folder(folder).to))
    }

    pub(super) fn all(&self) -> KeyRange {
        KeyRange::folder(&self.prefix)
    }

    pub(super) fn cluster_id(&self) -> String {
        format!("{}/cluster_id", self.prefix)
    }

    pub(super) fn secret(&self) -> String {
        format!("{}/secret", self.prefix)
    }

    pub(super) fn brokers(&self) -> KeyRange {
        KeyRange::folder(&format!("{}/brokers/ids/", self.prefix))
    }

    pub(super) fn broker(&self, id: BrokerId) -> String {
        format!("{}/brokers/ids/{}", self.prefix, id.0)
    }

    pub(super) fn controller(&self) -> String {
        format!("{}/controller", self.prefix)
    }

    pub(super) fn controller_epoch(&self) -> String {
        format!("{}/controller_epoch", self.prefix)
    }

    pub(super) fn log_head(&self) -> String {
        format!("{}/log_head", self.prefix)
    }

    pub(super) fn entry(&self, base: Offset) -> String {
        format!("{}/log/{:020}", self.prefix, base.0)
    }

    /// Entries that begin at or after `from`, and before `to`.
    pub(super) fn entries(&self, from: Offset, to: Offset) -> KeyRange {
        KeyRange {
            from: self.entry(from),
            to: self.entry(to),
        }
    }

    /// The offset in an entry's key.
    pub(super) fn entry_offset(&self, key: &str) -> Option<Offset> {
        let digits = key.strip_prefix(&self.prefix)?.strip_prefix("/log/")?;
        let is_ours = digits.len() == 20 && digits.bytes().all(|byte| byte.is_ascii_digit());
        is_ours.then(|| digits.parse().ok()).flatten().map(Offset)
    }

    pub(super) fn moved(&self) -> String {
        format!("{}/moved", self.prefix)
    }

    /// Exists during the check of a move. `name` is a broker's id, or the id of the check's marker.
    pub(super) fn move_check(&self, name: impl std::fmt::Display) -> String {
        format!("{}/move_check-{name}", self.prefix)
    }

    pub(super) fn move_checks(&self) -> KeyRange {
        KeyRange {
            from: self.move_check(""),
            to: format!("{}/move_check.", self.prefix),
        }
    }

    /// Whether another program may have written the key, in a prefix without a cluster id. ZooKeeper's folders have no value.
    pub(super) fn is_foreign(&self, found: &KeyValue) -> bool {
        !found.value.is_empty() && !self.move_checks().contains(&found.key)
    }

    pub(super) fn snapshot_head(&self) -> String {
        format!("{}/snap_head", self.prefix)
    }

    pub(super) fn snapshots(&self) -> KeyRange {
        KeyRange::folder(&format!("{}/snap/", self.prefix))
    }

    pub(super) fn chunk(&self, name: &str, number: usize) -> String {
        format!("{}/snap/{name}-{number:06}", self.prefix)
    }

    /// The chunks of one snapshot.
    pub(super) fn chunks(&self, name: &str) -> KeyRange {
        KeyRange {
            from: format!("{}/snap/{name}-", self.prefix),
            to: format!("{}/snap/{name}.", self.prefix),
        }
    }

    /// The keys that every member watches: `controller`, `controller_epoch` and the entries are adjacent;
    /// `log_head` and the snapshots are outside.
    pub(super) fn followed(&self) -> KeyRange {
        KeyRange {
            from: self.controller(),
            to: self.log_head(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_watch_covers_controller_and_log_but_no_snapshots() {
        // Otherwise every member would receive every snapshot that any member writes.
        let keys = Keys::new("/ringlog");
        let followed = keys.followed();
        for key in [
            keys.controller(),
            keys.controller_epoch(),
            keys.entry(Offset(0)),
            keys.entry(Offset(i64::MAX)),
        ] {
            assert!(followed.contains(&key), "{key}");
        }
        for key in [
            keys.cluster_id(),
            keys.broker(BrokerId(1)),
            keys.log_head(),
            keys.chunk("x", 1),
            keys.snapshot_head(),
        ] {
            assert!(!followed.contains(&key), "{key}");
        }
    }

    /// Breaks in production: brokers take their own key for another program's, never compact etcd, and it fills up.
    #[test]
    fn each_key_names_its_cluster() {
        for prefix in ["", "/ringlog", "/a/log"] {
            let keys = Keys::new(prefix);
            for key in [
                keys.cluster_id(),
                keys.secret(),
                keys.broker(BrokerId(1)),
                keys.controller(),
                keys.controller_epoch(),
                keys.log_head(),
                keys.entry(Offset(7)),
                keys.moved(),
                keys.move_check(1),
                keys.snapshot_head(),
                keys.chunk("x", 1),
            ] {
                let (owner, next) = Keys::owning(&key).expect(&key);
                assert!(owner.prefix == prefix && next > key, "{key}");
            }
        }
        for key in ["/registry/pods/default/a", "/ringlog/other", "compact_rev_key"] {
            assert!(Keys::owning(key).is_none(), "{key}");
        }
    }

    #[test]
    fn entry_keys_sort_by_offset() {
        let keys = Keys::new("/ringlog/");
        assert!(keys.entry(Offset(9)) < keys.entry(Offset(10)));
        assert_eq!(keys.entry_offset(&keys.entry(Offset(123))), Some(Offset(123)));
        assert_eq!(keys.entry_offset("/ringlog/log/7"), None);
        assert!(keys.chunks("a").contains(&keys.chunk("a", 3)));
        assert!(!keys.chunks("a").contains(&keys.chunk("ab", 3)));
    }
}
