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
    seconds_of(&[8])
}

/// Seconds in which the processors were not idle, all together. The columns 4 and 5 have the idle time.
pub fn busy_seconds() -> f64 {
    seconds_of(&[1, 2, 3, 6, 7, 8])
}

/// The sum of these columns in the first line of `/proc/stat`.
fn seconds_of(columns: &[usize]) -> f64 {
    let text = fs::read_to_string("/proc/stat").unwrap_or_default();
    let ticks = columns
        .iter()
        .filter_map(|column| text.split_whitespace().nth(*column)?.parse::<f64>().ok());
    ticks.sum::<f64>() / 100.0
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
    Ok(counter(&device(place)?, SECTORS_WRITTEN)? * SECTOR_BYTES)
}

/// Seconds in which a [`device`] had a request in flight, since the machine started.
pub fn disk_busy_seconds(device: &Path) -> Done<f64> {
    const BUSY_MS: usize = 9;
    Ok(counter(device, BUSY_MS)? as f64 / 1e3)
}

fn counter(device: &Path, column: usize) -> Done<u64> {
    let stat = shell::read(&device.join("stat"))?;
    let counter = stat
        .split_whitespace()
        .nth(column)
        .and_then(|field| field.parse().ok());
    counter.ok_or_else(|| format!("unknown format of the disk's statistics: {stat}"))
}
