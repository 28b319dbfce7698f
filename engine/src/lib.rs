//! A partition's data: batches, segment logs, indexes, recovery, retention, compaction; and the rules of its replicas.
//!
//! A record is durable when its commit resolves: it survives a power failure. A [`LogDirectory`] locks a directory, replays its journal,
//! and shares that journal between all shards. Each shard gets its [`Log`](log::Log)s from a [`ShardLogs`].
//!
//! ```
//! use engine::batch::{BatchBuilder, Limits, Origin, validate};
//! use engine::log::AppendContext;
//! use engine::{LogDirectory, ShardLogs};
//! use types::{LeaderEpoch, Offset, PartitionId, Timestamp, TopicPartition};
//!
//! let temp = tempfile::tempdir()?;
//! let directory = LogDirectory::open(temp.path())?;
//! reactor::run(reactor::Config::default(), async {
//!     let (orders, topic_id) = (TopicPartition::new("orders", PartitionId(0)), uuid::Uuid::from_u128(7));
//!     let state = directory.found_state(&orders);
//!     let logs = ShardLogs::new(directory, Default::default(), Default::default());
//!     let (log, _recovery) = logs.open(&orders, topic_id, Default::default(), state).await?;
//!
//!     let (mut builder, now) = (BatchBuilder::new(Offset(0)), Timestamp(reactor::wall_ms()));
//!     builder.append(now, Some(b"key"), Some(b"value"));
//!     let batch = builder.build()?;
//!     let info = validate(&batch, &Limits::default())?;
//!     let context = AppendContext { leader_epoch: LeaderEpoch(0), origin: Origin::Client, now };
//!     let appended = log.append(batch, &info, &context)?;
//!     log.commit(appended.commit_offset()).await?;
//!
//!     let slice = log.read(Offset(0), 1 << 20, log.committed_offset(), true)?;
//!     assert_eq!(slice.next_offset, Offset(1));
//!     log.close().await?;
//!     Ok::<_, Box<dyn std::error::Error>>(logs.close().await?)
//! })??;
//! # Ok::<_, Box<dyn std::error::Error>>(())
//! ```
//!
//! This crate knows no socket and no cluster. It reaches disk and time through `reactor`.

pub mod batch;
pub mod clock;
pub mod directory;
pub mod journal;
pub mod log;
pub mod planted;
pub mod replica;
pub mod thresholds;

pub use directory::{LogDirectory, ShardLogs};
