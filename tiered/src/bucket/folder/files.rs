//! Objects as files. Every call blocks.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use twox_hash::XxHash3_64;

use super::key_lock::KeyLock;
use super::staged::Staged;
use crate::bucket::driver::{check_listing, check_whole_object};
use crate::bucket::long_names::name_too_long;
use crate::bucket::{BucketError, Condition, Listed, Object, Target, Version};

pub(super) struct Files {
    pub(super) root: PathBuf,
}

impl Files {
    pub(super) fn get(&self, key: &str) -> Result<Object, BucketError> {
        let (file, size_bytes) = self.open(key)?;
        check_whole_object(size_bytes)?;
        let bytes = read(file, 0..size_bytes, Target::default());
        let bytes = Bytes::from(bytes.map_err(|error| self.failure(error))?);
        let version = version_of(std::slice::from_ref(&bytes));
        Ok(Object { bytes, version })
    }

    pub(super) fn get_range(
        &self,
        key: &str,
        range: Range<u64>,
        target: Target,
    ) -> Result<Vec<u8>, BucketError> {
        let (file, size_bytes) = self.open(key)?;
        let inside = range.start.min(size_bytes)..range.end.min(size_bytes);
        read(file, inside, target).map_err(|error| self.failure(error))
    }

    pub(super) fn stage(&self, random: u64) -> Result<Staged, BucketError> {
        Staged::create(&self.root, random).map_err(|error| self.failure(error))
    }

    /// Makes a staged file the object of a key, durably.
    pub(super) fn publish(
        &self,
        staged: &Staged,
        key: &str,
        condition: Option<Condition>,
    ) -> Result<(), BucketError> {
        let lock = KeyLock::take(&self.root, key).map_err(|error| self.failure(error))?;
        if let Some(condition) = condition {
            let found = match self.get(key) {
                Ok(object) => Condition::Matches(object.version),
                Err(BucketError::NotFound) => Condition::Absent,
                Err(error) => return Err(error),
            };
            if found != condition {
                return Err(BucketError::ConditionFailed);
            }
        }
        let changed = staged
            .rename(&self.root, key)
            .map_err(|error| self.failure(error))?;
        drop(lock);
        changed.iter().try_for_each(|folder| self.sync(folder))
    }

    pub(super) fn list(&self, folder: &str) -> Result<Vec<Listed>, BucketError> {
        let (mut objects, mut folders) = (Vec::new(), vec![folder.to_owned()]);
        while let Some(folder) = folders.pop() {
            let slash = if folder.is_empty() { "" } else { "/" };
            for (name, metadata) in self.entries(&folder)? {
                let key = format!("{folder}{slash}{name}");
                if metadata.is_dir() {
                    folders.push(key);
                } else {
                    let size_bytes = metadata.len();
                    objects.push(Listed { key, size_bytes });
                }
            }
            check_listing(objects.len())?;
        }
        Ok(objects)
    }

    pub(super) fn list_folders(&self, folder: &str) -> Result<Vec<String>, BucketError> {
        let entries = self.entries(folder)?.into_iter();
        Ok(entries
            .filter(|(_, metadata)| metadata.is_dir())
            .map(|(name, _)| name)
            .collect())
    }

    /// Deletes the objects, and the folders that become empty, as a bucket has none.
    pub(super) fn delete(&self, keys: &[String]) -> Result<(), BucketError> {
        let mut changed = Vec::new();
        for key in keys {
            // Without the lock, a write that has compared the object could bring it back.
            let lock = KeyLock::take(&self.root, key).map_err(|error| self.failure(error))?;
            self.unless_missing(fs::remove_file(self.root.join(key)))?;
            drop(lock);
            let mut folders = Path::new(key).ancestors().skip(1);
            let kept = folders.find(|folder| {
                folder.as_os_str().is_empty() || fs::remove_dir(self.root.join(folder)).is_err()
            });
            changed.extend(kept.map(|folder| self.root.join(folder)));
        }
        changed.sort_unstable();
        changed.dedup();
        changed.iter().try_for_each(|folder| self.sync(folder))
    }

    /// For errors that do not mean a missing object.
    pub(super) fn failure(&self, error: io::Error) -> BucketError {
        match error.kind() {
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => {
                BucketError::Denied(error.to_string())
            }
            ErrorKind::InvalidFilename => name_too_long(),
            _ if is_missing(&error) && !self.root.is_dir() => BucketError::NoBucket,
            _ => BucketError::Unavailable(error.to_string()),
        }
    }

    fn open(&self, key: &str) -> Result<(File, u64), BucketError> {
        let file = self
            .unless_missing(File::open(self.root.join(key)))?
            .ok_or(BucketError::NotFound)?;
        let metadata = file.metadata().map_err(|error| self.failure(error))?;
        if metadata.is_dir() {
            return Err(BucketError::NotFound);
        }
        Ok((file, metadata.len()))
    }

    /// Omits the driver's own folders, and those of the file system.
    fn entries(&self, folder: &str) -> Result<Vec<(String, fs::Metadata)>, BucketError> {
        let mut found = Vec::new();
        for entry in self
            .unless_missing(fs::read_dir(self.root.join(folder)))?
            .into_iter()
            .flatten()
        {
            if let Some(entry) = self.unless_missing(entry)?
                && let Ok(name) = entry.file_name().into_string()
                && !(folder.is_empty() && (name.starts_with('.') || name == "lost+found"))
                && let Some(metadata) = self.unless_missing(entry.metadata())?
            {
                found.push((name, metadata));
            }
        }
        Ok(found)
    }

    /// A deletion may have removed the folder meanwhile.
    fn sync(&self, folder: &Path) -> Result<(), BucketError> {
        self.unless_missing(File::open(folder).and_then(|folder| folder.sync_all()))
            .map(drop)
    }

    fn unless_missing<T>(&self, result: io::Result<T>) -> Result<Option<T>, BucketError> {
        match result {
            Ok(value) => Ok(Some(value)),
            Err(error) if is_missing(&error) && self.root.is_dir() => Ok(None),
            Err(error) => Err(self.failure(error)),
        }
    }
}

/// The version is a hash of the content. Inode, size and time can all repeat within a millisecond.
pub(super) fn version_of(pieces: &[Bytes]) -> Version {
    let hash = match pieces {
        [whole] => XxHash3_64::oneshot(whole),
        _ => XxHash3_64::oneshot(&pieces.concat()),
    };
    Version::new(format!("{hash:016x}"))
}

/// Opens or creates a file in one of the driver's own folders.
pub(super) fn create_in(folder: &Path, name: &str) -> io::Result<(File, PathBuf)> {
    let path = folder.join(name);
    let open = || {
        File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)
    };
    let file = match open() {
        Err(error) if error.kind() == ErrorKind::NotFound => create_folder(folder).and_then(|()| open()),
        opened => opened,
    };
    Ok((file?, path))
}

pub(super) fn create_folder(folder: &Path) -> io::Result<()> {
    match reactor::disk::dir_builder().create(folder) {
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Ok(()),
        created => created,
    }
}

fn is_missing(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}

/// The kernel copies into the buffer that the caller gets, and nothing clears that buffer first.
fn read(mut file: File, range: Range<u64>, target: Target) -> io::Result<Vec<u8>> {
    let length = range.end - range.start;
    let mut bytes = target.open(length);
    file.seek(SeekFrom::Start(range.start))?;
    file.take(length).read_to_end(&mut bytes)?;
    Ok(bytes)
}
