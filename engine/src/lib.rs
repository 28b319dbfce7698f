//! A partition's data: batches, segment logs, indexes, recovery, retention, compaction; and the rules of its replicas.
//!
//! A record is durable when its commit resolves: it survives a power failure. [`LogDirectory::open`] locks a directory and replays its
//! journal, which all shards share. Each shard gets its [`Log`](log::Log)s from a [`ShardLogs`], and ends with [`ShardLogs::stop`].
//!
//! ```
//! use engine::batch::{Batch, BatchBuilder, Limits, Origin, validate};
//! use engine::log::AppendContext;
//! use engine::{LogDirectory, ShardLogs};
//! use types::{LeaderEpoch, Offset, PartitionId, Timestamp, TopicPartition};
//!
//! type Error = Box<dyn std::error::Error>;
//! let temp = tempfile::tempdir()?;
//! let (orders, topic_id) = (TopicPartition::new("orders", PartitionId(0)), uuid::Uuid::from_u128(7));
//! let open = async || {
//!     let directory = LogDirectory::open(temp.path())?;
//!     let state = directory.found_state(&orders, topic_id);
//!     let shard = ShardLogs::new(directory, Default::default(), Default::default());
//!     let (log, _recovery) = shard.open(&orders, topic_id, Default::default(), state).await?;
//!     Ok::<_, Error>((shard, log))
//! };
//!
//! reactor::run(reactor::Config::default(), async {
//!     let (shard, log) = open().await?;
//!     let (mut builder, now) = (BatchBuilder::new(Offset(0)), Timestamp(reactor::wall_ms()));
//!     builder.append(now, Some(b"key"), Some(b"value"));
//!     let batch = builder.build()?;
//!     let info = validate(&batch, &Limits::default())?;
//!     let context = AppendContext { leader_epoch: LeaderEpoch(0), origin: Origin::Client, now };
//!     let appended = log.append(batch, &info, &context)?;
//!     log.commit(appended.commit_offset()).await?;
//!     shard.stop(&[log]).await?;
//!
//!     let (shard, log) = open().await?;
//!     let slice = log.read(Offset(0), 1 << 20, log.committed_offset(), true)?;
//!     let bytes = reactor::SendChunk::gather(&slice.pieces).await?;
//!     let records = Batch::only(&bytes)?.records(1 << 20)?;
//!     assert_eq!(records.iter().next().unwrap()?.value, Some(&b"value"[..]));
//!     Ok::<_, Error>(shard.stop(&[log]).await?)
//! })??;
//! # Ok::<_, Error>(())
//! ```
//!
//! This crate knows no socket and no cluster. It reaches disk and time through `reactor`.

pub mod batch;
pub mod cache;
pub mod clock;
pub mod directory;
pub mod format;
#[cfg_attr(
    not(feature = "internals"),
    allow(dead_code, reason = "only tools and tests read some parts of the format")
)]
pub mod journal;
pub mod log;
pub mod planted;
pub mod producers;
pub mod recovery;
pub mod replica;
pub mod segment;
pub mod thresholds;
pub mod upkeep;

pub use directory::{LogDirectory, ShardLogs};
