//! Gives every broker the same state of memory and disk, and measures what the machine does meanwhile.
//!
//! Otherwise the second broker gains from the first. A virtual machine gets memory from its host page by page, at the first touch, and may
//! give free memory back. A disk writes faster to blocks that it has allocated before.

use super::process::is_root;
use super::{caches, place};
use crate::shell::{self, Done};
use std::fs;
use std::path::Path;
use std::time::Duration;

/// Empties the page cache, returns deleted blocks to the disk, and waits until the host has taken free memory back. Returns what this
/// machine or user does not allow.
pub fn reset(place: &Path, memory_settles: Duration) -> Vec<String> {
    let steps = [sync(place), trim(place), drop_page_cache()];
    std::thread::sleep(memory_settles);
    steps.into_iter().filter_map(Result::err).collect()
}

/// Writes back all dirty pages of the file system.
pub fn sync(place: &Path) -> Done {
    shell::output(shell::program("sync").arg("-f").arg(place)).map(|_| ())
}

/// A file system with the mount option `discard` returns blocks as soon as their file is deleted.
fn trim(place: &Path) -> Done {
    let options = place::describe(place);
    if options.split([' ', ',']).any(|option| option == "discard") {
        return Ok(());
    }
    if !is_root() {
        return Err("deleted blocks were not trimmed (needs root, or the mount option discard)".into());
    }
    let target = shell::output(
        shell::program("findmnt")
            .args(["-n", "-o", "TARGET", "-T"])
            .arg(place),
    )?;
    shell::output(shell::program("fstrim").arg(target.trim()))
        .map(|_| ())
        .map_err(|why| format!("deleted blocks were not trimmed ({why})"))
}

/// Pages of other programs' files. The last broker's pages are free since its files were deleted.
fn drop_page_cache() -> Done {
    match is_root() {
        true => caches::drop_all().map_err(|why| format!("the page cache was not dropped ({why})")),
        false => Err("the page cache was not dropped (needs root)".into()),
    }
}

/// Seconds of processor time that the host has given to other machines, all processors together.
pub fn withheld_seconds() -> f64 {
    seconds_of("cpu", 8)
}

/// A column of the line `name` in `/proc/stat`.
fn seconds_of(name: &str, column: usize) -> f64 {
    let text = fs::read_to_string("/proc/stat").unwrap_or_default();
    let line = text.lines().find(|line| line.split(' ').next() == Some(name));
    let ticks = line.and_then(|line| line.split_whitespace().nth(column)?.parse::<f64>().ok());
    ticks.unwrap_or(0.0) / 100.0
}

/// Bytes written to the disk that holds `place`, since the machine started.
pub fn bytes_written(place: &Path) -> Done<u64> {
    const SECTOR_BYTES: u64 = 512;
    const SECTORS_WRITTEN: usize = 6;
    let device = shell::output(
        shell::program("findmnt")
            .args(["-n", "-o", "MAJ:MIN", "-T"])
            .arg(place),
    )?;
    let stat = shell::read(Path::new(&format!("/sys/dev/block/{}/stat", device.trim())))?;
    let sectors = stat
        .split_whitespace()
        .nth(SECTORS_WRITTEN)
        .and_then(|field| field.parse::<u64>().ok());
    sectors
        .map(|sectors| sectors * SECTOR_BYTES)
        .ok_or_else(|| format!("unknown format of the disk's statistics: {stat}"))
}
