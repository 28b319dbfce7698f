//! How a log learns what the bucket has, and forgets it when tiered storage is switched off.

use std::io;
use std::path::Path;

use reactor::disk;

use crate::format::{REMOTE_PART, RemoteFile, RemotePart};
use crate::log::{DiskFault, Log};
use crate::segment::{is_shortage, write_whole};
use crate::upkeep::expiry::Expiry;
use types::{Offset, Timestamp};

impl Log {
    /// The first offset that the disk has. From [`Log::start_offset`] up to here, a read gives `ReadError::Remote`.
    pub fn local_start_offset(&self) -> Offset {
        self.state().offsets.local_start()
    }

    /// The last confirmation. Its totals may include records that are below the log start by now, and on a follower its end
    /// may be above the log end. `None`: nothing was confirmed, or the file was lost.
    pub fn remote_part(&self) -> Option<RemotePart> {
        self.state().tier.part()
    }

    /// Records durably what a manifest or the leader has confirmed. Local retention may then delete segments below `part.end`.
    /// Never moves the log start. Does nothing if the log has no tiered storage, or if a later call overtakes this one.
    ///
    /// On a full disk only memory has the part. Only the deletion of uploaded segments can make room there, and recovery keeps
    /// the log start with an older file, too.
    #[reactor::boxed(?Send)]
    pub async fn confirm_remote(&self, part: RemotePart) -> Result<(), DiskFault> {
        self.wait_until(|state| !state.flush.is_truncating()).await;
        let (change, dir, file, lacks_epochs) = {
            let mut state = self.state_mut();
            state.check_online()?;
            if state.config.tiering.is_none() || state.tier.part() == Some(part) {
                return Ok(());
            }
            let change = state.tier.begin_change();
            let log_start = state.offsets.log_start();
            let lacks_epochs = state.tier.part().is_none();
            let file = RemoteFile { log_start, part };
            (change, state.dir.clone(), file, lacks_epochs)
        };
        if lacks_epochs {
            // A small log has no file of epochs. Recovery could not rebuild those of deleted segments.
            self.state_mut().flush.require_epoch_file();
            self.sync().await?;
        }
        let staged = dir.join(format!("{REMOTE_PART}.{change}.tmp"));
        let path = staged.clone();
        let written =
            reactor::background(move || write_whole(&path, &file.encode())?.sync_data_blocking()).await;
        // The shard renames, so that an overtaken confirmation never replaces the file.
        let renamed = match self.is_latest_change(change) {
            true => written.and_then(|()| disk::rename(&staged, &dir.join(REMOTE_PART))),
            false => Err(io::ErrorKind::Interrupted.into()),
        };
        let synced = reactor::background(move || finish(&dir, &staged, renamed)).await;
        let is_latest = self.is_latest_change(change);
        let mut state = self.state_mut();
        state.check_online()?;
        if is_latest {
            match synced {
                Err(error) if !is_shortage(&error) => return Err(state.refuse("write ringlog-remote", error)),
                _ => state.tier.confirm(Some(part)),
            }
        }
        Ok(())
    }

    /// Call this before [`Log::apply_retention`]. If that is about to remove segments of a tiered log that has no remote part, this
    /// records an empty one. Timeline otherwise: the segments go, a crash undoes the rise of the log start, and the log looks like
    /// one that has lost `ringlog-remote`. Its leader then waits for a manifest that never existed.
    #[reactor::boxed(?Send)]
    pub async fn prepare_retention(&self, now: Timestamp) -> Result<(), DiskFault> {
        let lacks_part = {
            let mut state = self.state_mut();
            let is_local =
                state.tier.part().is_none() && state.offsets.log_start() == state.offsets.local_start();
            let is_readable = state.is_in_service() && !state.flush.is_truncating();
            let is_due = state.config.tiering.is_some() && is_local && is_readable;
            // The retention itself reports a segment that cannot be read.
            is_due
                && Expiry::of(&mut state)
                    .expired(now)
                    .is_ok_and(|expired| !expired.base_offsets.is_empty())
        };
        match lacks_part {
            true => self.confirm_remote(RemotePart::empty(Offset::ZERO)).await,
            false => Ok(()),
        }
    }

    fn is_latest_change(&self, change: u64) -> bool {
        let state = self.state();
        state.tier.is_latest(change) && state.is_in_service()
    }
}

fn finish(dir: &Path, staged: &Path, renamed: io::Result<()>) -> io::Result<()> {
    if renamed.is_err() {
        let _else_at_the_next_start = disk::remove_file(staged);
    }
    renamed.and_then(|()| disk::sync_dir(dir))
}
