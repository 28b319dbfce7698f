//! The data directory of a node, as an operator copies, formats and replaces it.

use std::io;
use std::path::{Path, PathBuf};

use engine::directory::MetaProperties;
use metadata::quorum::VoterSet;
use metadata::store::embedded::LOG_DIR;
use metadata::store::kraft::encode_founders;
use reactor::sim::SimDisk;
use reactor::{File, OpenMode, disk};

pub const DATA: &str = "/data";
pub const CLUSTER_ID: &str = "q1Sh-9_ISia_zwGINzRvyQ";
const META_PROPERTIES: &str = "/data/meta.properties";

/// All files of a data directory at one instant. The default is an empty disk.
#[derive(Clone, Default)]
pub struct DiskCopy(Vec<(PathBuf, Vec<u8>)>);

impl DiskCopy {
    pub fn of(disk: &SimDisk) -> DiskCopy {
        DiskCopy(files_below(disk, Path::new(DATA)))
    }

    /// Replaces the data directory of the machine on which this runs.
    pub fn restore(&self) -> io::Result<()> {
        if disk::exists(Path::new(DATA)) {
            disk::remove_dir_all(Path::new(DATA))?;
        }
        for (path, bytes) in &self.0 {
            write(path, bytes)?;
        }
        disk::sync_dir(Path::new("/"))
    }
}

/// Writes what `kafka-storage format --initial-controllers` does. The command names each voter's directory id.
pub fn format(node_id: i32, voters: &VoterSet) -> io::Result<()> {
    DiskCopy::default().restore()?;
    let properties = MetaProperties {
        cluster_id: CLUSTER_ID.to_owned(),
        node_id,
        directory_id: voters
            .get(types::BrokerId(node_id))
            .map(|own| own.key.directory.0),
    };
    write(Path::new(META_PROPERTIES), properties.encode().as_bytes())?;
    let (path, bytes) = encode_founders(&Path::new(DATA).join(LOG_DIR), voters).map_err(io::Error::other)?;
    write(&path, &bytes)
}

pub fn directory_id(disk: &SimDisk) -> types::DirectoryId {
    let bytes = disk.cached(Path::new(META_PROPERTIES)).expect("a used directory");
    let properties = MetaProperties::parse(&bytes).expect("valid properties");
    types::DirectoryId(properties.directory_id.expect("a directory id"))
}

/// The bytes of the metadata log that a start would read.
pub fn metadata_bytes(disk: &SimDisk) -> Vec<u8> {
    let mut files = files_below(disk, &Path::new(DATA).join(LOG_DIR));
    files.retain(|(path, _)| {
        path.extension()
            .is_some_and(|kind| kind == "log" || kind == "checkpoint")
    });
    files.into_iter().flat_map(|(_, bytes)| bytes).collect()
}

fn files_below(disk: &SimDisk, folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let paths = disk.names(folder).into_iter().map(|name| folder.join(name));
    let files = paths.flat_map(|path| match disk.cached(&path) {
        Some(bytes) => vec![(path, bytes)],
        None => files_below(disk, &path),
    });
    files.collect()
}

fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    path.parent().map_or(Ok(()), disk::create_dir_all)?;
    let file = File::open(path, OpenMode::CreateNew)?;
    file.write_all_at(bytes, 0)?;
    file.sync_data_blocking()?;
    path.ancestors().skip(1).try_for_each(disk::sync_dir)
}
