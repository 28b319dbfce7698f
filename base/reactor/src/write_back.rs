//! Brings dirty pages to the disk in pieces, so that a later fsync does not queue them all at once. Gives no guarantee of
//! durability. An error is that of a failed write-back, which the fsync will report, too.

use std::io;
use std::ops::Range;
use std::os::fd::AsRawFd;

use crate::background::background_disk;
use crate::device_queue::PIECE_BYTES;
use crate::file::File;
use crate::kernel::{REPORTS_WRITEBACK_ERRORS, kernel_version};
use crate::opened::OsFile;
use crate::sys;

impl File {
    /// Writes back a range, with a [turn](crate::disk::Device::turn) for each piece.
    #[crate::boxed(?Send)]
    pub async fn write_back(&self, range: Range<u64>) -> io::Result<()> {
        let Ok(os) = self.os() else { return Ok(()) };
        for piece in pieces(range) {
            let (turn, os) = (os.device().turn(piece.end - piece.start).await, os.clone());
            background_disk(move || {
                let _turn = turn;
                write_piece(&os, piece)
            })
            .await?;
        }
        Ok(())
    }

    /// Like [`File::write_back`], for helper threads.
    pub fn write_back_blocking(&self, range: Range<u64>) -> io::Result<()> {
        let Ok(os) = self.os() else { return Ok(()) };
        for piece in pieces(range) {
            let _turn = os.device().turn_blocking(piece.end - piece.start);
            write_piece(os, piece)?;
        }
        Ok(())
    }
}

fn pieces(Range { start, end }: Range<u64>) -> impl Iterator<Item = Range<u64>> {
    let starts = (start..end).step_by(PIECE_BYTES as usize);
    starts.map(move |start| start..end.min(start + PIECE_BYTES))
}

/// The kernel reports a failed write-back once for each descriptor. So this waits on a second one, and the first keeps its error.
fn write_piece(file: &OsFile, piece: Range<u64>) -> io::Result<()> {
    let _hint = sys::cache::start_writeback(file, piece.start, piece.end - piece.start);
    if !file.device().is_quiet()
        && kernel_version().is_some_and(|version| version >= REPORTS_WRITEBACK_ERRORS)
        && let Ok(second) = std::fs::File::open(format!("/proc/self/fd/{}", file.as_raw_fd()))
    {
        return sys::cache::wait_writeback(&second);
    }
    Ok(())
}
