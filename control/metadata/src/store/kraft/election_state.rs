//! `quorum-state`: the election state in Kafka's file format, version 1 (KIP-853), which Kafka's KRaft can
//! read, too.

use std::io;
use std::path::{Path, PathBuf};

use engine::segment::is_disk_full;
use reactor::{File, OpenMode, disk};
use serde::{Deserialize, Serialize};

use crate::quorum::{ElectionState, ReplicaKey};
use crate::store::error::OpenError;
use types::{BrokerId, ControllerEpoch, DirectoryId, UuidText};

const FILE: &str = "quorum-state";
/// Far more than the file ever has.
const FILE_BYTES_MAX: usize = 64 << 10;
/// A disk writes this many bytes completely or not at all.
const SECTOR_BYTES: usize = 512;
/// The version to write. It has the directory id of the vote; version 0, before KIP-853, does not.
const VERSION: i16 = 1;

/// The part that every version of the file has.
#[derive(Deserialize)]
struct Versioned {
    #[serde(rename = "data_version")]
    data_version: i16,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct QuorumStateData {
    leader_id: i32,
    leader_epoch: i32,
    voted_id: i32,
    /// Missing in version 0.
    voted_directory_id: Option<String>,
    #[serde(rename = "data_version")]
    data_version: i16,
}

pub(super) fn path(dir: &Path) -> PathBuf {
    dir.join(FILE)
}

/// The persisted state, or an empty one if there is no file.
pub(super) fn load(dir: &Path) -> Result<ElectionState, OpenError> {
    let path = path(dir);
    let io = |source| OpenError::Io {
        operation: "read",
        path: path.clone(),
        source,
    };
    let bytes = match disk::read(&path) {
        Ok(bytes) => bytes,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(ElectionState::default()),
        Err(error) => return Err(io(error)),
    };
    parse(&bytes).map_err(|error| match error {
        StateError::Version(found) => OpenError::Version {
            path: path.clone(),
            expected: VERSION,
            found,
        },
        StateError::Damaged(what) => io(io::Error::new(io::ErrorKind::InvalidData, what)),
    })
}

/// Why the file is invalid.
#[derive(Debug)]
pub enum StateError {
    /// An unknown version, which is not read at all.
    Version(i16),
    Damaged(String),
}

impl From<String> for StateError {
    fn from(what: String) -> StateError {
        StateError::Damaged(what)
    }
}

/// Parses the file's content.
pub fn parse(bytes: &[u8]) -> Result<ElectionState, StateError> {
    if bytes.len() > FILE_BYTES_MAX {
        return Err("too long".to_owned().into());
    }
    // A power cut in `overwrite` may leave zeros in place of the padding.
    let padding = bytes.iter().rev().take_while(|byte| matches!(byte, 0 | b' '));
    let (bytes, _) = bytes.split_at(bytes.len() - padding.count());
    let found: Versioned = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    if !(0..=VERSION).contains(&found.data_version) {
        return Err(StateError::Version(found.data_version));
    }
    let data: QuorumStateData = serde_json::from_slice(bytes).map_err(|error| error.to_string())?;
    let directory = match &data.voted_directory_id {
        Some(text) => UuidText::parse(text).ok_or_else(|| format!("votedDirectoryId {text}"))?,
        None => DirectoryId::MIGRATING.0,
    };
    let node = |id: i32| (id >= 0).then_some(BrokerId(id));
    Ok(ElectionState {
        epoch: ControllerEpoch(data.leader_epoch.max(0)),
        leader: node(data.leader_id),
        voted: node(data.voted_id).map(|id| ReplicaKey::new(id, DirectoryId(directory))),
    })
}

/// Durable when it returns. Blocks the thread: an election needs two or three of these writes, and must wait
/// for them anyway.
pub(super) fn store(dir: &Path, state: &ElectionState) -> io::Result<()> {
    let bytes = encode(state)?;
    match disk::write_atomic(&path(dir), &bytes) {
        Err(error) if is_disk_full(&error) => overwrite(dir, bytes)?.then_some(()).ok_or(error),
        written => written,
    }
}

/// Replaces the state within the block that the file already has, which needs no free space. Returns false
/// if there is no file, or if it is longer than a sector.
///
/// The length of a file does not reach the disk together with its content. So the file never shrinks here,
/// and it grows by spaces before the state changes. Readers of JSON, also Kafka's, ignore them.
fn overwrite(dir: &Path, mut bytes: Vec<u8>) -> io::Result<bool> {
    let file = match File::open(&path(dir), OpenMode::ReadWrite) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        opened => opened?,
    };
    let old_bytes = usize::try_from(file.len()?).unwrap_or(usize::MAX);
    let new_bytes = old_bytes.max(bytes.len());
    if new_bytes > SECTOR_BYTES {
        return Ok(false);
    }
    // The previous process may have died between its rename and this sync. A power cut would then bring back
    // the file before, without the vote that is written now.
    disk::sync_dir(dir)?;
    if new_bytes > old_bytes {
        file.write_all_at(&vec![b' '; new_bytes - old_bytes], old_bytes as u64)?;
    }
    // Also without new spaces: the previous process may have died before it synced its own.
    file.sync_data_blocking()?;
    bytes.resize(new_bytes, b' ');
    file.write_all_at(&bytes, 0)?;
    file.sync_data_blocking()?;
    Ok(true)
}

pub fn encode(state: &ElectionState) -> io::Result<Vec<u8>> {
    let voted = state.voted.unwrap_or(ReplicaKey::of(BrokerId(-1)));
    let data = QuorumStateData {
        leader_id: state.leader.map_or(-1, |id| id.0),
        leader_epoch: state.epoch.0,
        voted_id: voted.id.0,
        voted_directory_id: Some(UuidText(voted.directory.0).to_string()),
        data_version: VERSION,
    };
    Ok(serde_json::to_vec(&data)?)
}

#[cfg(test)]
mod tests {
    use reactor::sim::{self, Halt, HaltAfter, Outcome, SimConfig, SimDisk};
    use uuid::Uuid;

    use super::*;

    #[test]
    fn state_survives_a_restart() {
        // A vote that is lost could be given twice.
        let dir = tempfile::tempdir().expect("dir");
        assert_eq!(load(dir.path()).expect("nothing"), ElectionState::default());
        let voted = ReplicaKey::new(BrokerId(2), DirectoryId(Uuid::from_u128(77)));
        for state in [
            ElectionState {
                epoch: ControllerEpoch(7),
                leader: None,
                voted: Some(voted),
            },
            ElectionState {
                epoch: ControllerEpoch(8),
                leader: Some(BrokerId(3)),
                voted: None,
            },
        ] {
            store(dir.path(), &state).expect("writes");
            assert_eq!(load(dir.path()).expect("reads"), state);
        }
    }

    /// Breaks in production: a broker on a full disk follows no new controller, so it never learns of the
    /// deletion that would free the disk. Or a power cut leaves half a vote.
    #[test]
    fn a_full_disk_takes_a_state_completely_or_not_at_all() {
        let dir = Path::new("/");
        let state = |epoch, leader: Option<i32>| ElectionState {
            epoch: ControllerEpoch(epoch),
            leader: leader.map(BrokerId),
            voted: None,
        };
        let (short, long) = (state(9, Some(1)), state(1000, None));
        for (old, new) in [(&short, &long), (&long, &short)] {
            let mut completed = 0;
            for (seed, operation) in (0..40).flat_map(|seed| (0..12).map(move |operation| (seed, operation)))
            {
                let disk = SimDisk::new();
                let stored = |config, state| sim::run(&disk, config, async { store(dir, state).is_ok() });
                assert_eq!(
                    stored(SimConfig::new(seed), old).expect("a run"),
                    Outcome::Done(true)
                );
                disk.fill();
                let halt = Halt::PowerCut;
                let config = SimConfig {
                    halt_after: Some(HaltAfter { halt, operation }),
                    ..SimConfig::new(seed)
                };
                let is_stored = stored(config, new).expect("a run") == Outcome::Done(true);
                let durable = parse(&disk.durable(&path(dir)).expect("a file")).expect("a whole state");
                assert!(durable == *new || (durable == *old && !is_stored), "{durable:?}");
                completed += usize::from(is_stored);
            }
            assert!(completed > 0);
        }
    }

    #[test]
    fn file_format_is_unchanged() {
        let golden = include_bytes!("../../../../../engine/tests/golden/data/metadata-1/quorum-state");
        let state = ElectionState {
            epoch: ControllerEpoch(7),
            leader: None,
            voted: Some(ReplicaKey::new(
                BrokerId(2),
                DirectoryId(Uuid::from_u128(0xf12f_d777_8ac3_433a_b86c_1005_7f25_7da4)),
            )),
        };
        let dir = tempfile::tempdir().expect("dir");
        store(dir.path(), &state).expect("writes");
        let today = std::fs::read(path(dir.path())).expect("reads");
        assert_eq!(String::from_utf8_lossy(&today), String::from_utf8_lossy(golden));
        std::fs::write(path(dir.path()), golden).expect("writes");
        assert_eq!(load(dir.path()).expect("reads"), state);
    }

    #[test]
    fn unknown_file_versions_are_rejected() {
        // If a later version were read as version 1, its vote could be missed, and given twice in one epoch.
        let dir = tempfile::tempdir().expect("dir");
        for version in [2, -1] {
            let text = format!(r#"{{"leaderId":{{"id":1}},"votes":[7],"data_version":{version}}}"#);
            std::fs::write(path(dir.path()), &text).expect("writes");
            let error = load(dir.path()).expect_err("another version");
            assert!(
                matches!(&error, OpenError::Version { path, expected: 1, found } if path.ends_with(FILE) && *found == version),
                "{error:?}"
            );
            let shown = path(dir.path()).display().to_string();
            assert_eq!(
                error.to_string(),
                format!("{shown}: version {version}, expected at most 1")
            );
            assert_eq!(
                std::fs::read(path(dir.path())).expect("reads"),
                text.as_bytes(),
                "not written over"
            );
        }
    }

    #[test]
    fn kafkas_files_are_read() {
        let dir = tempfile::tempdir().expect("dir");
        let texts = [
            r#"{"clusterId":"","leaderId":1,"leaderEpoch":4,"votedId":-1,"appliedOffset":0,"currentVoters":[{"voterId":1}],"data_version":0}"#,
            r#"{"leaderId":1,"leaderEpoch":4,"votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1}"#,
        ];
        for text in texts {
            std::fs::write(path(dir.path()), text).expect("writes");
            let state = load(dir.path()).expect("reads");
            assert_eq!(
                (state.epoch, state.leader),
                (ControllerEpoch(4), Some(BrokerId(1)))
            );
            assert_eq!(state.voted, None);
        }
        std::fs::write(path(dir.path()), "{").expect("writes");
        assert!(load(dir.path()).is_err());
    }
}
