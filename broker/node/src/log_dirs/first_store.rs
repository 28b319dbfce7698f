//! `ringlog-first-store`: the kind of store that a planned move leaves, if the configuration does not name it.
//!
//! With Kafka's properties, the directory decides whether they select a quorum. Timeline without the file: a single broker moves to a
//! quorum. At its next start the same properties select a quorum, and the broker takes its file for a move between two quorums.

use std::path::Path;

use config::{BrokerConfig, DirectoryUse};
use reactor::disk;

use super::store_mark::{EMBEDDED, QUORUM, directory_use};

const FILE: &str = "ringlog-first-store";

/// Like [`directory_use`], for [`BrokerConfig::for_directory`]: a move that the configuration still names has not changed it.
pub fn use_before_move(dir: &Path) -> DirectoryUse {
    match (directory_use(dir), read(dir).as_deref()) {
        (DirectoryUse::Quorum, Some(EMBEDDED)) => DirectoryUse::MovedToQuorum,
        (DirectoryUse::OtherStore, Some(QUORUM)) => DirectoryUse::Quorum,
        (used, _) => used,
    }
}

/// Writes or removes the file at a start, before any move. `dir` is the first of `log.dirs`, and is locked. A failure does not stop the
/// start: a full disk must still be served.
pub fn record_first_store(config: &BrokerConfig, dir: &Path) {
    let (first, path) = (config.unnamed_first_store(), dir.join(FILE));
    let stored = match first {
        _ if first == read(dir).as_deref() => return,
        Some(kind) => disk::write_atomic(&path, format!("{kind}\n").as_bytes()),
        None => disk::remove_file(&path),
    };
    if let Err(error) = stored {
        tracing::warn!(path = %path.display(), %error, "cannot update the file: after a move, set ringlog.store before the next start");
    }
}

fn read(dir: &Path) -> Option<String> {
    let bytes = disk::read(&dir.join(FILE)).ok()?;
    Some(String::from_utf8_lossy(&bytes).trim().to_owned())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use config::Settings;

    use super::super::store_mark;
    use super::*;

    /// Breaks in production: after a move, a broker with unchanged files does not start, or takes another store for its first.
    #[test]
    fn the_first_store_outlasts_the_move() {
        for (from, to, next) in [
            (EMBEDDED, QUORUM, "quorum://1@a:9192"),
            (QUORUM, "etcd", "etcd://e:1"),
        ] {
            let temp = tempfile::tempdir().unwrap();
            let start = |store: &str, more: &str| {
                fs::write(temp.path().join(store_mark::FILE), store).unwrap();
                let file = format!(
                    "log.dirs={}\ncontroller.quorum.voters=1@a:9093\n{more}",
                    temp.path().display()
                );
                let mut settings = Settings::default();
                settings.add_file(file.as_bytes()).unwrap();
                let (config, _) = BrokerConfig::for_directory(settings, &use_before_move).unwrap();
                record_first_store(&config, temp.path());
                config.planned_move.map(|planned| planned.from.scheme())
            };
            for store in [from, to, to] {
                assert_eq!(start(store, &format!("ringlog.store.next={next}")), Some(from));
            }
            assert_eq!(start(to, &format!("ringlog.store={next}")), None);
            assert!(!temp.path().join(FILE).exists());
        }
    }
}
