//! Locks the directories of `log.dirs` and checks their identity: the first step of a start.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use config::BrokerConfig;
use engine::LogDirectory;
use engine::directory::{DataDirectory, DirectoryError as EngineError, JournalDisk, MetaProperties};
use engine::format::partition_metadata::to_base64;
use metadata::image::ClusterImage;
use metadata::store::embedded::LOG_DIR;
use types::{BrokerId, DirectoryId, TopicPartition, UuidText};
use uuid::Uuid;

use super::adoption::{Metadata, check_complete, check_metadata_closed, check_no_founding};
use super::directories::Directories;
use super::error::DirectoryError;
use super::first_release;
use super::first_start;
use super::journal_disk;
use super::set::{LogDir, LogDirs};
use super::store_mark;

const LOCK_AGAIN_AFTER: Duration = Duration::from_millis(50);

/// The directories before the cluster metadata is read, which is in the first one.
pub struct Locked {
    node_id: i32,
    /// Empty until the store or a directory names it.
    cluster_id: String,
    /// The id that the operator has given a new cluster.
    first_cluster_id: Option<String>,
    /// The scheme of `ringlog.store`. With any store but the embedded one, new directories have to wait for
    /// the cluster id.
    store: &'static str,
    dirs: Vec<(PathBuf, Attempt)>,
    journal_disk: Option<JournalDisk>,
}

enum Attempt {
    Open(Box<LogDirectory>, DirectoryId),
    /// Locked, without an identity. It will get this id.
    New(Box<LogDirectory>, DirectoryId),
    Failed(String),
    /// The directory does not exist. The metadata tells whether it is new or lost.
    Missing,
}

impl Locked {
    /// Locks all existing directories. Creates the first if it is missing; it must be usable. `store` is the
    /// scheme of `ringlog.store`.
    pub fn open(config: &BrokerConfig, store: &'static str) -> Result<Locked, DirectoryError> {
        if config.log_dirs.len() > usize::from(u16::MAX) {
            return Err(DirectoryError::TooMany {
                found: config.log_dirs.len(),
            });
        }
        let mut locked = Locked {
            node_id: config.node_id,
            cluster_id: String::new(),
            first_cluster_id: config.first_cluster_id.clone(),
            store,
            dirs: Vec::with_capacity(config.log_dirs.len()),
            journal_disk: None,
        };
        for path in &config.log_dirs {
            // Kafka and its tools use absolute paths.
            let path = std::path::absolute(path).unwrap_or_else(|_| path.clone());
            if locked.dirs.iter().any(|(other, _)| *other == path) {
                return Err(DirectoryError::Duplicate { dir: path });
            }
            let is_first = locked.dirs.is_empty();
            if is_first {
                store_mark::check(&path, store)?;
            }
            let attempt = if !is_first && is_missing(&path) {
                Attempt::Missing
            } else {
                let is_kept_here = matches!(store, store_mark::EMBEDDED | store_mark::QUORUM);
                let metadata = if is_first && is_kept_here && !store_mark::is_emptied_voter(&path, store) {
                    Metadata::Here
                } else {
                    Metadata::Elsewhere
                };
                let taken = check_complete(&path, metadata).and_then(|()| match is_first {
                    true => locked.take_first(&path),
                    false => locked.take(&path),
                });
                match taken {
                    Ok(attempt) => attempt,
                    Err(error) if is_first || !is_of_one_directory(&error) => return Err(error),
                    Err(error) => Attempt::Failed(error.to_string()),
                }
            };
            locked.dirs.push((path, attempt));
        }
        if store == store_mark::EMBEDDED {
            let open = locked
                .dirs
                .iter()
                .filter(|(_, attempt)| matches!(attempt, Attempt::Open(..)));
            check_no_founding(locked.first(), open.map(|(path, _)| path.as_path()))?;
        }
        if let Some(dir) = &config.journal.dir {
            let log_dirs: Vec<&Path> = locked.dirs.iter().map(|(path, _)| path.as_path()).collect();
            let prepared = journal_disk::prepare(dir, &log_dirs);
            locked.journal_disk = Some(prepared.map_err(|source| DirectoryError::JournalDir {
                dir: dir.clone(),
                source,
            })?);
        }
        if let (Some(configured), Some(found)) = (&config.first_cluster_id, locked.cluster_id())
            && configured != found
        {
            tracing::warn!(
                configured,
                found,
                "ringlog.cluster.id has no effect: the data belongs to another cluster"
            );
        }
        Ok(locked)
    }

    /// Like [`Locked::open`], but waits up to `timeout` for directories that another process has locked. A process that was
    /// just killed keeps its locks for a moment.
    pub async fn open_after_predecessor(
        config: &BrokerConfig,
        store: &'static str,
        timeout: Duration,
    ) -> Result<Locked, DirectoryError> {
        let give_up = reactor::now() + timeout;
        loop {
            match Locked::open(config, store) {
                Err(DirectoryError::Engine(EngineError::InUse { .. })) if reactor::now() < give_up => {}
                opened => return opened,
            }
            reactor::sleep(LOCK_AGAIN_AFTER).await;
        }
    }

    /// The directory with the metadata log.
    pub fn first(&self) -> &Path {
        self.dirs.first().map_or(Path::new(""), |(path, _)| path)
    }

    /// The cluster to which the data belongs, if it is known.
    pub fn cluster_id(&self) -> Option<&str> {
        Some(self.cluster_id.as_str()).filter(|id| !id.is_empty())
    }

    /// Ids of the directories that have one.
    pub fn directory_ids(&self) -> Vec<DirectoryId> {
        let ids = self.dirs.iter().filter_map(|(_, attempt)| match attempt {
            Attempt::Open(_, id) | Attempt::New(_, id) => Some(*id),
            Attempt::Failed(_) | Attempt::Missing => None,
        });
        ids.collect()
    }

    /// Persists the ids of the cluster and of the directory with the metadata log, where they are missing: Kafka before 3.7
    /// gave a directory none. The log may depend on them from now on.
    pub fn keep_ids(&mut self, cluster_id: &str) -> Result<(), DirectoryError> {
        if self.cluster_id.is_empty() {
            cluster_id.clone_into(&mut self.cluster_id);
        }
        self.identify_new()?;
        match self.dirs.first() {
            Some((_, Attempt::Open(directory, id))) => self.write_identity(&directory.files(), *id),
            _ => Ok(()),
        }
    }

    /// Whether any directory has partitions.
    pub fn has_records(&self) -> bool {
        let open = self.dirs.iter().filter_map(|(_, attempt)| match attempt {
            Attempt::Open(directory, _) | Attempt::New(directory, _) => Some(directory.files()),
            Attempt::Failed(_) | Attempt::Missing => None,
        });
        let is_record = |partition: &TopicPartition| partition.to_string() != LOG_DIR;
        // A directory that cannot be listed may have some.
        open.into_iter().any(|directory| {
            directory
                .partitions()
                .map_or(true, |found| found.iter().any(is_record))
        })
    }

    /// For a stop before the replay of the journals. Fails if a crash has left a reused segment: the exit code 0 promises that
    /// Kafka or an earlier release can take the directories.
    pub fn check_no_reuse(&self) -> Result<(), DirectoryError> {
        for (path, attempt) in &self.dirs {
            if let Attempt::Open(directory, _) = attempt
                && !directory.files().was_clean()
                && !directory.files().reusing_partitions()?.is_empty()
            {
                return Err(DirectoryError::Engine(EngineError::ReusedSegmentLeft {
                    dir: path.clone(),
                    why: "the broker was stopped before its recovery; start it, and stop it when it is ready"
                        .to_owned(),
                }));
            }
        }
        Ok(())
    }

    /// Opens the directory with the metadata log, and begins or continues its first start.
    fn take_first(&mut self, path: &Path) -> Result<Attempt, DirectoryError> {
        check_metadata_closed(path)?;
        let directory = LogDirectory::lock(path)?;
        let id = first_start::begin(path, self.store, new_id())?;
        self.identify(path, directory, id)
    }

    /// Locks a directory and reads its identity. A new one gets its identity here.
    fn take(&mut self, path: &Path) -> Result<Attempt, DirectoryError> {
        let directory = LogDirectory::lock(path)?;
        self.identify(path, directory, None)
    }

    /// Without `id`, the directory keeps its own.
    fn identify(
        &mut self,
        path: &Path,
        directory: LogDirectory,
        id: Option<Uuid>,
    ) -> Result<Attempt, DirectoryError> {
        let found = directory.files().meta_properties()?;
        if let Some(found) = &found {
            self.check(path, found)?;
        }
        if self.cluster_id.is_empty() {
            if found.is_none() && self.store != store_mark::EMBEDDED {
                let id = id.unwrap_or_else(new_id);
                return Ok(Attempt::New(Box::new(directory), DirectoryId(id)));
            }
            self.cluster_id = match &found {
                Some(found) => found.cluster_id.clone(),
                None => self
                    .first_cluster_id
                    .clone()
                    .unwrap_or_else(|| to_base64(new_id())),
            };
        }
        let kept = found.as_ref().and_then(|found| found.directory_id);
        let id = id.or(kept).unwrap_or_else(new_id);
        let identity = MetaProperties {
            cluster_id: self.cluster_id.clone(),
            node_id: self.node_id,
            directory_id: Some(id),
        };
        // Kafka before 3.7 gave directories no ids. The id is written later, when it is known that this
        // broker can serve the cluster.
        let lacks_id = found.as_ref().is_some_and(|found| found.directory_id.is_none());
        if found.as_ref() != Some(&identity) && !lacks_id {
            directory.files().write_meta_properties(&identity)?;
        }
        let id = DirectoryId(identity.directory_id.unwrap_or_default());
        let same = self
            .dirs
            .iter()
            .find(|(_, other)| matches!(other, Attempt::Open(_, other) if *other == id));
        if let Some((other, _)) = same {
            return Err(DirectoryError::SameId {
                dir: path.to_owned(),
                other: other.clone(),
            });
        }
        Ok(Attempt::Open(Box::new(directory), id))
    }

    fn check(&self, path: &Path, found: &MetaProperties) -> Result<(), DirectoryError> {
        if found.node_id != self.node_id {
            return Err(DirectoryError::OtherNode {
                configured: self.node_id,
                found: found.node_id,
                dir: path.to_owned(),
            });
        }
        if !self.cluster_id.is_empty() && found.cluster_id != self.cluster_id {
            return Err(DirectoryError::OtherCluster {
                dir: path.to_owned(),
                found: found.cluster_id.clone(),
                other: self.first().to_owned(),
                expected: self.cluster_id.clone(),
            });
        }
        Ok(())
    }

    /// Opens the remaining directories, now that the metadata is known.
    ///
    /// A missing directory may be new: then it is created. But if the metadata has partitions in an unknown
    /// directory, the missing one is taken for that, such as a disk that is not mounted. It then stays
    /// offline.
    pub fn complete(mut self, image: &ClusterImage) -> Result<Directories, DirectoryError> {
        if self.cluster_id.is_empty() {
            self.cluster_id = image.cluster_id().to_owned();
        }
        self.identify_new()?;
        first_release::write(self.first());
        store_mark::write(self.first(), self.store)?;
        let lost = self.lost(image);
        for position in 0..self.dirs.len() {
            let Some((path, Attempt::Missing)) = self.dirs.get(position) else {
                continue;
            };
            let path = path.clone();
            let attempt = match lost {
                Some(lost) => Attempt::Failed(format!(
                    "not found; this broker has partitions in directory {}, which is none of the others",
                    to_base64(lost.0)
                )),
                None => match self.take(&path) {
                    Ok(attempt) => attempt,
                    Err(error) if !is_of_one_directory(&error) => return Err(error),
                    Err(error) => Attempt::Failed(error.to_string()),
                },
            };
            self.dirs[position].1 = attempt;
        }
        self.begin()?;
        let mut set = Vec::with_capacity(self.dirs.len());
        for (path, attempt) in self.dirs {
            let failed = match attempt {
                Attempt::Open(directory, id) => {
                    let directory = directory.with_journal_disk(self.journal_disk.clone());
                    set.push(LogDir::online(path, id, Some(directory)));
                    continue;
                }
                Attempt::Failed(why) => why,
                Attempt::New(..) | Attempt::Missing => "not found".to_owned(),
            };
            tracing::error!(dir = %path.display(), why = failed, "log directory offline, with all its partitions");
            set.push(LogDir::failed(path, failed));
        }
        Ok(Directories::new(self.cluster_id, Arc::new(LogDirs::new(set))))
    }

    /// The first change to existing directories. Until now the broker could still find that it must not use
    /// them.
    fn begin(&mut self) -> Result<(), DirectoryError> {
        for position in 0..self.dirs.len() {
            let Attempt::Open(directory, id) = &self.dirs[position].1 else {
                continue;
            };
            let begun = self.begin_one(&directory.files(), *id);
            match begun {
                Err(error) if position == 0 || !is_of_one_directory(&error) => return Err(error),
                Err(error) => self.dirs[position].1 = Attempt::Failed(error.to_string()),
                Ok(()) => {}
            }
        }
        Ok(())
    }

    fn begin_one(&self, directory: &DataDirectory, id: DirectoryId) -> Result<(), DirectoryError> {
        self.write_identity(directory, id)?;
        Ok(directory.begin()?)
    }

    fn write_identity(&self, directory: &DataDirectory, id: DirectoryId) -> Result<(), DirectoryError> {
        let identity = MetaProperties {
            cluster_id: self.cluster_id.clone(),
            node_id: self.node_id,
            directory_id: Some(id.0),
        };
        if directory.meta_properties()?.as_ref() != Some(&identity) {
            directory.write_meta_properties(&identity)?;
        }
        Ok(())
    }

    /// Gives the new directories their identity, now that the cluster id is known.
    fn identify_new(&mut self) -> Result<(), DirectoryError> {
        for position in 0..self.dirs.len() {
            let (path, attempt) = &mut self.dirs[position];
            let Attempt::New(..) = attempt else { continue };
            let path = path.clone();
            if let Attempt::New(directory, id) = std::mem::replace(attempt, Attempt::Missing) {
                self.dirs[position].1 = self.identify(&path, *directory, Some(id.0))?;
            }
        }
        Ok(())
    }

    /// The id of a directory that has partitions of this broker according to the metadata, but is not here.
    fn lost(&self, image: &ClusterImage) -> Option<DirectoryId> {
        let here: Vec<DirectoryId> = self
            .dirs
            .iter()
            .filter_map(|(_, attempt)| match attempt {
                Attempt::Open(_, id) => Some(*id),
                Attempt::New(..) | Attempt::Failed(_) | Attempt::Missing => None,
            })
            .collect();
        let own = BrokerId(self.node_id);
        let partitions = image.topics().flat_map(|topic| topic.partitions.values());
        let mut assigned = partitions.filter_map(|partition| {
            let position = partition.replicas.iter().position(|replica| *replica == own)?;
            partition.directories.get(position).copied()
        });
        assigned.find(|id| !id.is_reserved() && !here.contains(id))
    }
}

/// A random id for a directory or a cluster. Operators type it: `kafka-metadata-quorum.sh remove-controller
/// --controller-directory-id ID`.
fn new_id() -> Uuid {
    UuidText::new_id(&mut reactor::random_u64)
}

/// Whether the path does not exist. Other errors mean something else.
fn is_missing(path: &Path) -> bool {
    reactor::disk::stat(path).is_err_and(|error| error.kind() == std::io::ErrorKind::NotFound)
}

/// Whether the broker can continue without this directory. A directory that is in use, or belongs to another
/// broker, is a configuration error that the operator must see.
fn is_of_one_directory(error: &DirectoryError) -> bool {
    match error {
        DirectoryError::Engine(EngineError::Io { .. } | EngineError::MetaProperties { .. }) => true,
        DirectoryError::Engine(
            EngineError::InUse { .. }
            | EngineError::ReusedSegmentLeft { .. }
            | EngineError::Checkpoint { .. },
        ) => false,
        DirectoryError::Duplicate { .. }
        | DirectoryError::TooMany { .. }
        | DirectoryError::OtherNode { .. }
        | DirectoryError::OtherCluster { .. }
        | DirectoryError::OtherStore { .. }
        | DirectoryError::Store { .. }
        | DirectoryError::SameId { .. }
        | DirectoryError::Incomplete { .. }
        | DirectoryError::MetadataDirectoryLost { .. }
        | DirectoryError::JournalDir { .. }
        | DirectoryError::Controller(_) => false,
        DirectoryError::Engine(EngineError::Journal(_) | EngineError::Log(_))
        | DirectoryError::List { .. }
        | DirectoryError::Stray { .. } => true,
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join;

    use super::*;

    /// Breaks in production: a start right after `kill -9` fails, because the killed process still has the lock.
    #[test]
    fn a_start_waits_for_the_lock_of_its_predecessor() {
        let temp = tempfile::tempdir().unwrap();
        let mut settings = config::Settings::default();
        settings
            .add_flag("--data-dir", &temp.path().display().to_string())
            .unwrap();
        let (config, _) = BrokerConfig::from_settings(settings).unwrap();
        let open = |timeout| Locked::open_after_predecessor(&config, store_mark::EMBEDDED, timeout);
        reactor::run(reactor::Config::default(), async {
            let predecessor = open(Duration::ZERO).await.unwrap();
            let refused = open(2 * LOCK_AGAIN_AFTER).await;
            assert!(matches!(
                refused,
                Err(DirectoryError::Engine(EngineError::InUse { .. }))
            ));
            // The start is polled first, and finds the lock taken.
            let (started, ()) = join(open(Duration::from_secs(600)), async { drop(predecessor) }).await;
            assert!(started.is_ok());
        })
        .unwrap();
    }

    /// Breaks in production: a single broker whose first disk was replaced or formatted again renames all partitions as strays.
    #[test]
    fn partitions_of_any_directory_prevent_a_new_log() {
        let temp = tempfile::tempdir().unwrap();
        let [first, second] = ["first", "second"].map(|name| temp.path().join(name));
        let mut settings = config::Settings::default();
        let dirs = format!("log.dirs={},{}", first.display(), second.display());
        settings.add_pair(&dirs).unwrap();
        let (config, _) = BrokerConfig::from_settings(settings).unwrap();
        let open = || Locked::open(&config, store_mark::EMBEDDED).map(drop);
        std::fs::create_dir_all(second.join("t-0")).unwrap();
        open().unwrap();
        std::fs::write(second.join("t-0/partition.metadata"), "version: 0\n").unwrap();
        let log = first.join(LOG_DIR);
        std::fs::create_dir(&log).unwrap();
        for (name, content) in [
            ("00000000000000000000-0000000000.checkpoint", "formatted"),
            ("00000000000000000000.log", ""),
        ] {
            std::fs::write(log.join(name), content).unwrap();
            assert!(matches!(open(), Err(DirectoryError::Incomplete { .. })), "{name}");
        }
        std::fs::write(log.join("00000000000000000000.log"), "records").unwrap();
        open().unwrap();
    }

    /// Breaks in production: one voter in 64 cannot be removed, because Kafka's tool takes its directory id
    /// for an option.
    #[test]
    fn no_id_starts_with_a_dash() {
        for _ in 0..1000 {
            let text = to_base64(new_id());
            assert!(!text.starts_with('-'), "{text}");
        }
    }
}
