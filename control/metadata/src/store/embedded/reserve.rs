//! Disk blocks that the last log file keeps behind its end. On a full disk the log continues in them, so the
//! broker still starts, follows the controller and learns of deletions. No other program can take them.
//!
//! | left of the reserve on a full disk | consequence |
//! |---|---|
//! | less than [`HANDOVER_BYTES`] | the leader of a quorum hands over to another voter |
//! | less than [`KEPT_FOR_DELETIONS_BYTES`] | the controller creates no partitions |
//! | less than the next batch | the log rejects the batch, until the disk has space |

use std::io;

use engine::segment::is_disk_full;
use reactor::File;

/// Some 50,000 changes of a leader or an ISR. A guess at what a cluster does until an operator reacts.
pub(in crate::store) const RESERVED_BYTES: u64 = 4 << 20;
pub(in crate::store) const HANDOVER_BYTES: u64 = RESERVED_BYTES / 2;
pub(in crate::store) const KEPT_FOR_DELETIONS_BYTES: u64 = RESERVED_BYTES / 4;
/// The reserve is refilled when it lacks this much. An allocation can wait for the file system's journal, so
/// most appends make none.
const REFILL_BYTES: u64 = 256 << 10;
/// Upper bound for the blocks in which the file system describes a file. Also the smallest reserve.
const OVERHEAD_BYTES: u64 = 64 << 10;

/// Whether `bytes` fit at `position`, the end of the file, with `spare_bytes` behind them. Refills the reserve
/// as far as the disk has space. Errors other than a full disk are left to the write.
pub(in crate::store) fn fits(file: &File, position: u64, bytes: u64, spare_bytes: u64) -> bool {
    let end = position + bytes;
    // XFS rejects an allocation on a full disk even if the file has the blocks already.
    let allocated = file.allocated_bytes().unwrap_or(0).saturating_sub(OVERHEAD_BYTES);
    if allocated >= end + spare_bytes.max(RESERVED_BYTES - REFILL_BYTES) {
        return true;
    }
    let mut ahead = RESERVED_BYTES.max(spare_bytes);
    loop {
        if allocated >= end + ahead {
            return true;
        }
        if !file
            .reserve(position, bytes + ahead)
            .is_err_and(|error| is_disk_full(&error))
        {
            return true;
        }
        if ahead == spare_bytes {
            return false;
        }
        ahead = match ahead > OVERHEAD_BYTES {
            true => spare_bytes.max(ahead / 2),
            false => spare_bytes,
        };
    }
}

/// Reserves as much behind `position`, the end of the file, as the disk has.
pub(in crate::store) fn refill(file: &File, position: u64) {
    fits(file, position, 0, OVERHEAD_BYTES);
}

/// Truncates the file. That frees the reserve, so it is taken again at once.
pub(in crate::store) fn truncate(file: &File, position: u64) -> io::Result<()> {
    file.set_len(position)?;
    refill(file, position);
    Ok(())
}

/// Frees the reserve for `write`, which needs space for another file, and takes back the rest. Another
/// program may be faster, so this is the last resort. No append may be in progress.
pub(in crate::store) fn lend(
    file: &File,
    position: u64,
    write: impl FnOnce() -> io::Result<()>,
) -> io::Result<()> {
    file.set_len(position)?;
    let written = write();
    refill(file, position);
    written
}
