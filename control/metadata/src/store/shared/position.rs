//! A small file in the data directory that stores how far this broker has followed the log. It reveals a
//! store that was restored from an old backup or created again, and so no longer fits this broker's data.

use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use reactor::disk;
use types::Offset;
use uuid::Uuid;

use super::log::Shared;
use super::value::ValueError;
use crate::store::error::OpenError;

/// In the first log directory.
pub(in crate::store) const FILE: &str = "metadata.store";
const LAYOUT: &str = "ringlog 1";
/// Characters of an unknown first line that an error shows.
const LAYOUT_CHARS_MAX: usize = 40;
/// The file may be this much out of date; the check then compares with an earlier position.
const WRITE_INTERVAL: Duration = Duration::from_millis(500);
/// Pause after a failed write. Each one logs a warning, and a disk may stay full for hours.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The content of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Position {
    /// Name of the store: etcd, zookeeper.
    pub store: String,
    pub log_id: Uuid,
    pub end_offset: Offset,
    /// The attempt that began the epoch of the record before `end_offset`, if known. Epoch numbers alone may
    /// repeat after a restore.
    pub attempt: Option<Uuid>,
}

impl Position {
    /// Encodes the file.
    pub fn encode(&self) -> String {
        let attempt = self.attempt.unwrap_or_default();
        format!(
            "{LAYOUT}\nstore={}\nlog={}\nend={}\nattempt={attempt}\n",
            self.store, self.log_id, self.end_offset.0
        )
    }

    pub fn decode(bytes: &[u8]) -> Result<Position, ValueError> {
        let text = std::str::from_utf8(bytes).map_err(|_| ValueError::NotText)?;
        let mut lines = text.lines();
        let first = lines.next().unwrap_or_default();
        if first != LAYOUT {
            return Err(ValueError::Layout(first.chars().take(LAYOUT_CHARS_MAX).collect()));
        }
        let mut field = |name: &'static str| {
            let line = lines.next().and_then(|line| line.strip_prefix(name));
            let value = line.and_then(|line| line.strip_prefix('='));
            let value = value.filter(|value| !value.contains(char::is_control));
            value.map(str::to_owned).ok_or(ValueError::Field(name))
        };
        let id = |name, text: String| Uuid::parse_str(&text).map_err(|_| ValueError::Field(name));
        Ok(Position {
            store: field("store")?,
            log_id: id("log", field("log")?)?,
            end_offset: Offset(field("end")?.parse().map_err(|_| ValueError::Field("end"))?),
            attempt: Some(id("attempt", field("attempt")?)?).filter(|attempt| !attempt.is_nil()),
        })
    }

    pub(in crate::store) fn load(dir: &Path) -> Result<Option<Position>, OpenError> {
        let path = dir.join(FILE);
        let bytes = match disk::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => {
                return Err(OpenError::Io {
                    operation: "read",
                    path,
                    source,
                });
            }
        };
        Position::decode(&bytes)
            .map(Some)
            .map_err(|what| OpenError::File { path, what })
    }

    fn of(shared: &Shared) -> Position {
        let state = shared.state.borrow();
        let epoch = state.epochs.at(Offset(state.end_offset.0 - 1));
        // why checked: a record may arrive before its epoch is known. With the previous epoch stored in its
        // place, the next start would take the store for another one
        let last = state.cached.back().map(|(batch, _)| batch.epoch);
        let epoch = epoch.filter(|epoch| last.is_none_or(|last| last == epoch.epoch));
        Position {
            store: shared.store.name().to_owned(),
            log_id: state.log_id,
            end_offset: state.end_offset,
            attempt: epoch.map(|epoch| epoch.attempt),
        }
    }
}

/// The name of the shared store that has a data directory's metadata, if any.
pub(in crate::store) fn recorded_store(dir: &Path) -> Result<Option<String>, OpenError> {
    Ok(Position::load(dir)?.map(|position| position.store))
}

/// The file and its writers: a background thread writes it regularly, and after the last write none may
/// follow.
#[derive(Clone)]
pub(super) struct PositionFile {
    path: PathBuf,
    is_closed: Arc<Mutex<bool>>,
}

impl PositionFile {
    pub(super) fn new(dir: &Path) -> PositionFile {
        PositionFile {
            path: dir.join(FILE),
            is_closed: Arc::default(),
        }
    }

    /// Writes the file for the last time, when a member ends.
    pub(super) fn write_last(&self, shared: &Shared) {
        self.write(&Position::of(shared), true);
    }

    /// Writes the file regularly.
    pub(super) async fn run(self, shared: Rc<Shared>) {
        let mut written = None;
        loop {
            let position = Position::of(&shared);
            let mut pause = WRITE_INTERVAL;
            if written.as_ref() != Some(&position) {
                let (file, next) = (self.clone(), position.clone());
                let is_written = reactor::background(move || file.write(&next, false)).await;
                written = is_written.then_some(position);
                if !is_written {
                    pause = RETRY_INTERVAL;
                }
            }
            reactor::sleep(pause).await;
        }
    }

    /// Ignores writes after the last one: they come from a task that has ended meanwhile.
    fn write(&self, position: &Position, is_last: bool) -> bool {
        let mut is_closed = self.is_closed.lock().unwrap_or_else(PoisonError::into_inner);
        if *is_closed {
            return true;
        }
        *is_closed = is_last;
        let written = disk::write_atomic(&self.path, position.encode().as_bytes());
        if let Err(error) = &written {
            tracing::warn!(path = %self.path.display(), %error, "the position in the metadata log could not be stored");
        }
        written.is_ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_write_follows_the_last_one() {
        // A late write would restore a position that the next start has already passed, or both would damage
        // the file.
        let dir = tempfile::tempdir().expect("dir");
        let at = |end: i64| Position {
            store: "etcd".to_owned(),
            log_id: Uuid::from_u128(9),
            end_offset: Offset(end),
            attempt: None,
        };
        let file = PositionFile::new(dir.path());
        let late = file.clone();
        assert!(file.write(&at(1), false) && file.write(&at(2), true) && late.write(&at(1), false));
        assert_eq!(Position::load(dir.path()).expect("read"), Some(at(2)));
    }

    #[test]
    fn position_round_trips_and_damage_is_an_error() {
        // If it counted as missing, the broker would follow a store that lost its topics.
        let position = Position {
            store: "etcd".to_owned(),
            log_id: Uuid::from_u128(9),
            end_offset: Offset(77),
            attempt: Some(Uuid::from_u128(3)),
        };
        let text = position.encode();
        assert_eq!(Position::decode(text.as_bytes()), Ok(position));
        for cut in 0..text.len() - 3 {
            assert!(Position::decode(&text.as_bytes()[..cut]).is_err(), "cut at {cut}");
        }
        let other_store = text.replace("etcd\n", "etcd\r\r\n");
        assert_eq!(
            Position::decode(other_store.as_bytes()),
            Err(ValueError::Field("store"))
        );
    }

    #[test]
    fn file_format_is_unchanged_and_newer_versions_are_rejected() {
        let golden = include_bytes!("../../../../../engine/tests/golden/data/metadata-1/metadata.store");
        let position = Position {
            store: "etcd".to_owned(),
            log_id: Uuid::from_u128(0xf12f_d777_8ac3_433a_b86c_1005_7f25_7da4),
            end_offset: Offset(1500),
            attempt: Some(Uuid::from_u128(0x1d37_4f9c_2e11_4a9c_8a50_61d4_2a1b_0c55)),
        };
        assert_eq!(position.encode(), String::from_utf8_lossy(golden));
        let dir = tempfile::tempdir().expect("dir");
        let path = dir.path().join(FILE);
        std::fs::write(&path, golden).expect("writes");
        assert_eq!(Position::load(dir.path()).expect("reads"), Some(position));
        std::fs::write(&path, "ringlog 2\nmore\n").expect("writes");
        let error = Position::load(dir.path()).expect_err("a later version");
        assert_eq!(
            error.to_string(),
            format!(
                "{}: it begins with \"ringlog 2\": another program's, or of a newer version",
                path.display()
            )
        );
    }
}
