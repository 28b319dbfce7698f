//! The requests of a [`Driver`] as calls of the file system.

use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use bytes::Bytes;

use super::files::{Files, version_of};
use super::mount;
use super::staged::Staged;
use super::threads::Threads;
use crate::bucket::{Answer, BucketError, Condition, Driver, Listed, Object, Parts, Target, Version};

/// One of so many writes looks for abandoned uploads, beginning with the first.
const WRITES_PER_CLEANUP: u64 = 256;

/// Writes have threads of their own, so that a read never waits behind syncs.
pub(in crate::bucket) struct Folder {
    files: Arc<Files>,
    reads: Threads,
    writes: Threads,
    write_count: AtomicU64,
}

impl Folder {
    pub(in crate::bucket) fn open(root: &Path) -> io::Result<Folder> {
        Ok(Folder {
            files: Arc::new(Files {
                root: root.to_owned(),
            }),
            reads: Threads::start("bucket-read")?,
            writes: Threads::start("bucket-write")?,
            write_count: AtomicU64::new(0),
        })
    }

    fn read<T: Send + 'static>(
        &self,
        key: &str,
        work: impl FnOnce(&Files, &str) -> Result<T, BucketError> + Send + 'static,
    ) -> Answer<'_, T> {
        let (files, key) = (self.files.clone(), key.to_owned());
        Box::pin(self.reads.call(move || work(&files, &key)))
    }

    /// Gives `work` a new, empty file.
    fn write<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Files, Staged) -> Result<T, BucketError> + Send + 'static,
    ) -> Answer<'_, T> {
        let (files, random) = (self.files.clone(), reactor::random_u64());
        let earlier_count = self.write_count.fetch_add(1, Relaxed);
        Box::pin(self.writes.call(move || {
            if earlier_count == 0 {
                mount::check(&files.root);
            }
            if earlier_count.is_multiple_of(WRITES_PER_CLEANUP) {
                Staged::remove_abandoned(&files.root);
            }
            work(&files, files.stage(random)?)
        }))
    }
}

impl Driver for Folder {
    fn get<'a>(&'a self, key: &'a str) -> Answer<'a, Object> {
        self.read(key, Files::get)
    }

    fn get_range<'a>(&'a self, key: &'a str, range: Range<u64>, target: Target) -> Answer<'a, Vec<u8>> {
        self.read(key, |files, key| files.get_range(key, range, target))
    }

    fn put<'a>(
        &'a self,
        key: &'a str,
        pieces: Vec<Bytes>,
        condition: Option<Condition>,
    ) -> Answer<'a, Version> {
        let key = key.to_owned();
        self.write(move |files, staged| {
            // Only conditional writes report their version, so segments are not hashed.
            let version = condition.as_ref().map(|_| version_of(&pieces));
            staged.append(&pieces).map_err(|error| files.failure(error))?;
            files.publish(&staged, &key, condition)?;
            Ok(version.unwrap_or_default())
        })
    }

    fn begin_parts<'a>(&'a self, key: &'a str) -> Answer<'a, Box<dyn Parts>> {
        Box::pin(async move {
            let staged = self.write(|_, staged| Ok(staged)).await?;
            Ok(Box::new(FolderParts {
                files: self.files.clone(),
                threads: self.writes.clone(),
                key: key.to_owned(),
                staged: Some(staged),
            }) as Box<dyn Parts>)
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> Answer<'a, Vec<Listed>> {
        self.read(folder, Files::list)
    }

    fn list_folders<'a>(&'a self, folder: &'a str) -> Answer<'a, Vec<String>> {
        self.read(folder, Files::list_folders)
    }

    fn delete(&self, keys: Vec<String>) -> Answer<'_, ()> {
        let files = self.files.clone();
        Box::pin(self.writes.call(move || files.delete(&keys)))
    }
}

struct FolderParts {
    files: Arc<Files>,
    threads: Threads,
    key: String,
    /// `None` while a thread has the file, and after a failure.
    staged: Option<Staged>,
}

impl FolderParts {
    fn take(&mut self) -> Result<(Arc<Files>, Staged), BucketError> {
        let failed = || BucketError::Invalid("an earlier part of the upload has failed".to_owned());
        Ok((self.files.clone(), self.staged.take().ok_or_else(failed)?))
    }
}

impl Parts for FolderParts {
    fn put_part(&mut self, pieces: Vec<Bytes>) -> Answer<'_, ()> {
        Box::pin(async move {
            let (files, staged) = self.take()?;
            let append = move || {
                staged.append(&pieces).map_err(|error| files.failure(error))?;
                Ok(staged)
            };
            self.staged = Some(self.threads.call(append).await?);
            Ok(())
        })
    }

    fn complete(mut self: Box<Self>) -> Answer<'static, ()> {
        Box::pin(async move {
            let ((files, staged), key) = (self.take()?, self.key.clone());
            self.threads
                .call(move || files.publish(&staged, &key, None))
                .await
        })
    }
}

impl Drop for FolderParts {
    /// The removal of a large file must not block a shard.
    fn drop(&mut self) {
        if let Some(staged) = self.staged.take() {
            self.threads.discard(staged);
        }
    }
}
