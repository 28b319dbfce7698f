//! A broker's settings for mirrors.

use std::path::PathBuf;

use super::read::Reader;

pub const MIRROR_CONFIG_DIR: &str = "ringlog.mirror.config.dir";

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MirrorConfig {
    /// The directory of the files that links name. `None`: no link can use a file.
    pub config_dir: Option<PathBuf>,
    /// The upper limit of all intervals at which a link asks its source for changes.
    pub refresh_ms: u64,
}

impl MirrorConfig {
    pub(super) fn read(reader: &Reader<'_>) -> MirrorConfig {
        let config_dir = reader.text(MIRROR_CONFIG_DIR).filter(|dir| !dir.is_empty());
        MirrorConfig {
            config_dir: config_dir.map(PathBuf::from),
            refresh_ms: reader.amount("ringlog.mirror.refresh.ms"),
        }
    }
}
