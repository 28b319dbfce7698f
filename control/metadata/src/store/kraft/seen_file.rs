//! `metadata.quorum`: how far this replica has seen the log committed ([`Seen`]).
//!
//! The file is beside the log's folder, so that it outlasts an operator who empties that. It is overwritten in place, and no commit waits
//! for its fsync: an old value only protects fewer records, and a damaged one counts as none.
//! `last_creation` keeps a note in the same format, under another name.

use std::cell::{Cell, OnceCell};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use engine::batch::crc::crc32c;
use reactor::sync::Notify;
use reactor::{File, OpenMode, disk};
use types::{ControllerEpoch, Offset, UuidText};

use crate::quorum::Seen;
use crate::store::meta_log::SnapshotId;

pub const SEEN_FILE: &str = "metadata.quorum";
const VERSION: &str = "1";
/// A burst of changes costs one fsync. The copies that operators restore are much older than this.
const SYNC_PAUSE: Duration = Duration::from_secs(1);

pub(in crate::store) struct SeenFile {
    dir: PathBuf,
    name: &'static str,
    /// Created by the first write.
    file: OnceCell<File>,
    stored: Cell<Option<Seen>>,
    is_dirty: Cell<bool>,
    written: Notify,
}

impl SeenFile {
    /// `dir` is the data directory.
    pub(super) fn open(dir: &Path) -> SeenFile {
        SeenFile::named(dir, SEEN_FILE)
    }

    pub(in crate::store) fn named(dir: &Path, name: &'static str) -> SeenFile {
        let bytes = disk::read(&dir.join(name)).unwrap_or_default();
        SeenFile {
            dir: dir.to_owned(),
            name,
            file: OnceCell::new(),
            stored: Cell::new(decode(&bytes)),
            is_dirty: Cell::new(false),
            written: Notify::new(),
        }
    }

    pub(in crate::store) fn stored(&self) -> Option<Seen> {
        self.stored.get()
    }

    /// A failure, such as a full disk, stops nothing. The next commit tries again.
    pub(in crate::store) fn store(&self, seen: Seen) {
        if self.stored.replace(Some(seen)) == Some(seen) {
            return;
        }
        match self.write(&seen) {
            Ok(()) => {
                self.is_dirty.set(true);
                self.written.notify_waiters();
            }
            Err(error) => tracing::debug!(%error, "{} was not written", self.name),
        }
    }

    fn write(&self, seen: &Seen) -> io::Result<()> {
        if self.file.get().is_none() {
            let _first = self
                .file
                .set(File::open(&self.dir.join(self.name), OpenMode::Create)?);
        }
        let file = self.file.get().ok_or(io::ErrorKind::NotFound)?;
        file.write_all_at(encode(seen).as_bytes(), 0)
    }

    /// Runs until it is aborted.
    pub(super) async fn keep_synced(self: Rc<SeenFile>) {
        let mut is_name_durable = false;
        loop {
            let written = self.written.notified();
            let Some(file) = self.file.get().filter(|_| self.is_dirty.get()) else {
                written.await;
                continue;
            };
            reactor::sleep(SYNC_PAUSE).await;
            self.is_dirty.set(false);
            if file.sync_data().await.is_ok() && !is_name_durable {
                let dir = self.dir.clone();
                is_name_durable = reactor::background(move || disk::sync_dir(&dir)).await.is_ok();
            }
        }
    }
}

/// One line, always of the same length.
fn encode(seen: &Seen) -> String {
    let SnapshotId { end_offset, epoch } = seen.position;
    let log_id = UuidText(seen.log_id.unwrap_or_default());
    let fields = format!("{VERSION} {log_id} {:020} {:010}", end_offset.0, epoch.0);
    format!("{fields} {:08x}\n", crc32c(fields.as_bytes()))
}

fn decode(bytes: &[u8]) -> Option<Seen> {
    let line = bytes.split(|byte| *byte == b'\n').next()?;
    let (fields, crc) = str::from_utf8(line).ok()?.rsplit_once(' ')?;
    let [VERSION, log_id, end_offset, epoch] = Vec::from_iter(fields.split(' '))[..] else {
        return None;
    };
    let seen = Seen {
        log_id: Some(UuidText::parse(log_id)?).filter(|id| !id.is_nil()),
        position: SnapshotId {
            end_offset: Offset(end_offset.parse().ok()?),
            epoch: ControllerEpoch(epoch.parse().ok()?),
        },
    };
    (u32::from_str_radix(crc, 16) == Ok(crc32c(fields.as_bytes()))).then_some(seen)
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;

    /// Breaks in production: a torn write names records that never existed, and the broker refuses its own cluster.
    #[test]
    fn only_an_intact_line_counts() {
        for log_id in [None, Some(Uuid::from_u128(7))] {
            let position = SnapshotId {
                end_offset: Offset(48),
                epoch: ControllerEpoch(3),
            };
            let seen = Seen { log_id, position };
            let line = encode(&seen).into_bytes();
            assert_eq!((decode(&line), line.len()), (Some(seen), 66));
            for at in 0..line.len() - 1 {
                let mut damaged = line.clone();
                damaged[at] ^= 1;
                assert_eq!(decode(&damaged), None, "byte {at}");
            }
        }
    }
}
