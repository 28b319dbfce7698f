//! Events of a watch.

use reactor::mailbox;

#[cfg(feature = "simulation")]
use super::memory::MemoryWatch;
use super::{KeyValue, Revision};

/// The new state of a key; `None`: it was deleted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub key: String,
    pub now: Option<KeyValue>,
    pub revision: Revision,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WatchEvent {
    /// All changes in the range since the last event, in order.
    Changes(Vec<Change>),
    /// Something may have changed.
    Touched,
    /// No further changes up to this revision.
    Progress(Revision),
    /// The requested history was deleted: read everything, then watch from there. The watch has ended.
    Compacted,
    /// The connection is lost, or was never made. The watch has ended.
    Lost(String),
}

pub enum Watch {
    Channel(mailbox::Receiver<WatchEvent>),
    #[cfg(feature = "simulation")]
    Memory(MemoryWatch),
}

impl Watch {
    pub async fn next(&mut self) -> WatchEvent {
        match self {
            Watch::Channel(events) => {
                let ended = || WatchEvent::Lost("the client has ended".to_owned());
                events.recv().await.unwrap_or_else(ended)
            }
            #[cfg(feature = "simulation")]
            Watch::Memory(watch) => watch.next().await,
        }
    }
}
