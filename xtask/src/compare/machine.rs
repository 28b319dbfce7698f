//! Measures what the machine and its disks do during a turn.

use crate::shell::{self, Done};
use std::fs;
use std::path::{Path, PathBuf};

/// Writes back all dirty pages of the file system.
pub fn sync(place: &Path) -> Done {
    shell::output(shell::program("sync").arg("-f").arg(place)).map(|_| ())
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

/// The folder in sysfs of the block device that holds `place`.
pub fn device(place: &Path) -> Done<PathBuf> {
    let mut findmnt = shell::program("findmnt");
    let number = shell::output(findmnt.args(["-n", "-o", "MAJ:MIN", "-T"]).arg(place))?;
    Ok(Path::new("/sys/dev/block").join(number.trim()))
}

/// Bytes written to the disk that holds `place`, since the machine started.
pub fn bytes_written(place: &Path) -> Done<u64> {
    const SECTOR_BYTES: u64 = 512;
    const SECTORS_WRITTEN: usize = 6;
    let stat = shell::read(&device(place)?.join("stat"))?;
    let sectors = stat
        .split_whitespace()
        .nth(SECTORS_WRITTEN)
        .and_then(|field| field.parse::<u64>().ok());
    sectors
        .map(|sectors| sectors * SECTOR_BYTES)
        .ok_or_else(|| format!("unknown format of the disk's statistics: {stat}"))
}
