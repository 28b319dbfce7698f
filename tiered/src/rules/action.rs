//! The work that the rules ask for, and its outcomes.

use engine::format::RemotePart;
use types::Offset;

use super::Claim;
use crate::bucket::Version;
use crate::catalog::Stored;
use crate::format::{Entry, EpochStart, Manifest, Object, ObjectName, Page, PageEntry};

/// Each action names its [`Outcome`]. Any of them may also end with [`Outcome::Failed`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// Close the active segment. [`Outcome::Done`].
    Roll,
    /// Read the manifest. [`Outcome::Read`].
    Read,
    /// Read the manifest, and write the result of [`Claim::take`] in its place. [`Outcome::TakenOver`].
    TakeOver(Claim),
    /// Replace the manifest if it still has this version. [`Outcome::Written`].
    Write(Box<Manifest>, Version),
    /// Raise the log start to the offset, and store the totals with the log. [`Outcome::Done`].
    Confirm(Offset, RemotePart),
    /// Write the batches from the name's base offset to the end of their segment, and then their indexes. [`Outcome::Uploaded`], or
    /// [`Outcome::Done`] if the log has changed and the upload is void.
    Upload {
        name: ObjectName,
        /// The list is empty. If the offset is inside a batch, the segment and its name begin with that batch.
        is_first: bool,
        /// The size of the local segment, of which the upload may take only the end.
        size_bytes: u64,
    },
    /// [`Outcome::Done`].
    WritePage(ObjectName, Page),
    /// [`Outcome::PageRead`].
    ReadPage(PageEntry),
    /// Delete all keys of these objects. [`Outcome::Done`].
    Delete(Vec<Object>),
    /// List the folder, and find the orphans with a [`Survey`](super::Survey) of this manifest. [`Outcome::Surveyed`].
    Survey(Box<Manifest>),
}

/// The end of an action.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    Done,
    /// `None`: there is no manifest.
    Read(Option<Stored>),
    TakenOver(Stored),
    Written(Version),
    Uploaded(Uploaded),
    PageRead(Vec<Entry>),
    Surveyed(Vec<Object>),
    /// The action may still have had its effect, or have it later.
    Failed,
}

/// A segment whose objects are complete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Uploaded {
    pub entry: Entry,
    /// The log's epochs that begin below the segment's end.
    pub leader_epochs: Vec<EpochStart>,
}
