//! The metadata log in a store that all members share: etcd, ZooKeeper, or the simulation's ([`super::kv`]).
//!
//! ```text
//! PREFIX/cluster_id            the cluster's id, written by its first member
//! PREFIX/secret                the cluster's secret: brokers recognise each other by it
//! PREFIX/brokers/ids/N         lease   member N: incarnation, endpoint, log directories
//! PREFIX/controller            lease   the controller: id, epoch, endpoint
//! PREFIX/controller_epoch              the last epochs: controller and start offset. Every append checks its version: the fence
//! PREFIX/log/OFFSET                    one record batch, by the offset of its first record (20 digits)
//! PREFIX/log_head                      the log's id and next offset; each append changes it
//! PREFIX/moved                         the offset at which this log has continued that of another store
//! PREFIX/move_check-N                  exists while member N tests whether it may write, before a move
//! PREFIX/move_check-ID                 exists while the members prove that they reach the same store, before a move
//! PREFIX/snap_head                     the current snapshot, and the start of the log
//! PREFIX/snap/NAME-CHUNK               a snapshot's bytes in pieces
//! ```
//! All values except log entries and chunks are text: a line with the version of the layout, then one
//! `name=value` per line.
//!
//! **An append** is one transaction. It requires that `controller_epoch` is unchanged since this controller
//! began, and `log_head` since its last append. It writes a new entry and the next head. So two controllers
//! cannot interleave, and a deposed one cannot write, whatever it believes and however late its request
//! arrives. The fence is the persistent key, not the leased one: a store that revokes all leases deposes no
//! controller, and ZooKeeper restarts a key's versions at 0 when it is created again.
//!
//! **Uncertain results** are resolved like this. A transaction without an answer is sent again until there is
//! one. It can take effect only once, since it changes the version of `log_head` that it expects. If it is
//! rejected, `controller_epoch` shows the result. If no other member has led since, only this one can have
//! moved the head, and it compares the entry with its own. If another member has led, its first offset is
//! after our entry, or equal to the entry's. A store without space is handled in the same way: etcd may apply
//! a transaction and still answer that it has no space for it.
//!
//! **A store that rejects writes** (full, or without permission for us) makes changes fail, and nothing else.
//! No member leaves, and each retries by itself.
//!
//! **A takeover** writes the new epoch, the leader change as the log's next entry, and `controller` in one
//! transaction. A member that sees the new controller therefore also sees the end of its predecessor's log.

mod entry;
mod follow;
mod import;
mod keys;
mod log;
mod open;
mod outage;
mod position;
mod registration;
mod saved_image;
mod secret;
mod snapshot;
mod value;
mod write;

pub(super) use entry::VALUE_BYTES_MAX;
pub(super) use import::{FirstSnapshot, Import};
pub use log::StoreMetaLog;
pub use open::SharedConfig;
pub(super) use open::new_id;
pub use position::Position;
pub(super) use position::{FILE as POSITION_FILE, recorded_store};
pub use saved_image::{SavedImage, SavedImageError};
pub(super) use snapshot::snapshot_name;
pub use value::ValueError;
