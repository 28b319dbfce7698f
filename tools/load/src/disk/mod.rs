//! `ringlog bench disk`: bandwidth and latency of a disk without a broker. A synced broker cannot be faster.

mod file_system;
mod files;
mod sizing;

use std::cell::{Cell, RefCell};
use std::io;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::time::Duration;

use clap::Args;
use cli::output::number;
use cli::target::on_reactor;
use cli::{CliError, output};
use futures_util::future::try_join_all;
use reactor::{AlignedBuf, DirectFile, File, OpenMode};
use serde_json::json;

use crate::figures::Figures;
use crate::payload::Text;
use crate::tally::Tally;
use crate::usage::own_seconds;
use file_system::FileSystem;
use files::Files;
use sizing::Sizing;

/// Large enough that the timed writes rarely return to the same block within a second.
pub const FILE_BYTES: u64 = 512 << 20;
/// The shape with the highest synced bandwidth on the disk of docs/reference/performance.md, measured with fio.
const WRITES: Shape = Shape {
    bytes: 128 << 10,
    at_a_time: 4,
};
/// The broker's reads of old data.
const READS: Shape = Shape {
    bytes: 512 << 10,
    at_a_time: 4,
};
/// A broker with four busy partitions whose clients have some megabytes in flight.
const APPENDS: Shape = Shape {
    bytes: 256 << 10,
    at_a_time: 4,
};
/// Length at which a file that grows begins anew.
const GROWN_BYTES: u64 = FILE_BYTES / APPENDS.at_a_time as u64;
/// The least that a broker syncs for one record.
const SMALL_WRITES: Shape = Shape {
    bytes: reactor::BLOCK_BYTES,
    at_a_time: 1,
};

#[derive(Debug, Args)]
pub struct Disk {
    /// A directory on the disk. The command needs 512 MiB there while it runs, or --files times --write-bytes if that is more.
    #[arg(value_name = "DIR")]
    dir: PathBuf,
    /// Also read this existing file once, for the bandwidth of data that no cache has. This and the next ones are read together.
    #[arg(long = "read-file", value_name = "FILE")]
    read_files: Vec<PathBuf>,
    /// Seconds for each of seven measurements: synced writes, reads, small synced writes, synced appends, and three with many files.
    #[arg(long, value_name = "S", default_value_t = 1.0, value_parser = parse_seconds)]
    seconds: f64,
    #[command(flatten)]
    files: Files,
    /// Print JSON.
    #[arg(long)]
    json: bool,
}

fn parse_seconds(text: &str) -> Result<f64, String> {
    let seconds = text
        .parse()
        .ok()
        .filter(|seconds| (0.01..=3600.0).contains(seconds));
    seconds.ok_or_else(|| "expected 0.01 to 3600".to_owned())
}

struct Shape {
    bytes: usize,
    at_a_time: usize,
}

struct Report {
    writes: Figures,
    reads: Figures,
    small_writes: Figures,
    appends: Figures,
    /// Processor time of this process for all small writes, and for all appends.
    small_writes_cpu_s: f64,
    appends_cpu_s: f64,
    files: files::Report,
    /// Figures for cold reads of existing files.
    cold_reads: Option<Figures>,
    is_direct: bool,
    file_system: Option<FileSystem>,
    /// `None` if the file system cannot be durable.
    sizing: Option<Sizing>,
}

impl Disk {
    pub fn run(self) -> Result<(), CliError> {
        let report = on_reactor(self.measure())?.map_err(|source| CliError::Write {
            path: self.dir.clone(),
            source,
        })?;
        output::emit(self.json, || report.to_json(), || report.to_text());
        if let Some(warning) = report.file_system.and_then(|found| found.warning()) {
            output::warn(&warning);
        }
        Ok(())
    }

    async fn measure(&self) -> io::Result<Report> {
        let space = reactor::disk::space(&self.dir)?;
        let file = unnamed_file(&self.dir)?;
        let mut text = vec![0; WRITES.bytes];
        Text::new().fill(&mut text);
        // A first write to a block also changes the file system's metadata. Only later writes show the disk.
        let whole = aligned(&text);
        for offset in (0..FILE_BYTES).step_by(WRITES.bytes) {
            file.write_blocking(&whole, offset)?;
        }
        file.sync_data_blocking()?;

        let write = async |offset, bytes: usize| {
            let (_, written) = file.write_synced(aligned(&text[..bytes]), offset).await;
            written
        };
        let read = async |offset, bytes| file.read(offset, bytes).await.map(|_| ());
        let writes = self.repeat(WRITES, write).await?;
        let reads = self.repeat(READS, read).await?;
        let (small_writes, small_writes_cpu_s) = with_cpu_seconds(self.repeat(SMALL_WRITES, write)).await?;
        let is_direct = file.is_direct();
        drop(file);
        let (appends, appends_cpu_s) = with_cpu_seconds(self.append(&text)).await?;
        let cold_reads = match self.read_files.is_empty() {
            true => None,
            false => Some(read_once(&self.read_files).await?),
        };
        let each = Duration::from_secs_f64(self.seconds);
        let files = self.files.measure(&self.dir, each).await?;
        let file_system = FileSystem::of(&self.dir);
        let may_be_durable = file_system
            .as_ref()
            .is_none_or(|found| found.volatility.is_none());
        let sizing = may_be_durable.then_some(Sizing {
            partitions: self.files.files,
            batch_bytes: self.files.write_bytes,
            growing_mb_per_s: files.growing_mb_per_s(),
            small_write_us: small_writes.p50_us,
            space,
        });
        Ok(Report {
            writes,
            reads,
            small_writes,
            appends,
            small_writes_cpu_s,
            appends_cpu_s,
            cold_reads,
            files,
            is_direct,
            file_system,
            sizing,
        })
    }

    /// Appends to several files at a time and syncs each append. The file system then also has to sync the length of the
    /// file, and which of its blocks have data.
    async fn append(&self, text: &[u8]) -> io::Result<Figures> {
        let content: Vec<u8> = text.iter().copied().cycle().take(APPENDS.bytes).collect();
        let start = reactor::now();
        let until = start + Duration::from_secs_f64(self.seconds);
        let tally = RefCell::new(Tally::new(start));
        let lane = async || {
            let (direct, file) = growing_file(&self.dir, GROWN_BYTES)?;
            let mut end = 0;
            while !tally.borrow().is_over(reactor::now(), until) {
                if end == GROWN_BYTES {
                    file.set_len(0)?;
                    file.allocate(0, GROWN_BYTES)?;
                    end = 0;
                }
                let begun = reactor::now();
                direct.write_whole_blocks(aligned(&content), end).await.1?;
                file.sync_data().await?;
                end += APPENDS.bytes as u64;
                tally
                    .borrow_mut()
                    .completed(begun, reactor::now(), 1, APPENDS.bytes as u64);
            }
            io::Result::Ok(())
        };
        try_join_all((0..APPENDS.at_a_time).map(|_| lane())).await?;
        Ok(tally.into_inner().result(None))
    }

    /// Repeats an operation on consecutive parts of the file.
    async fn repeat(
        &self,
        shape: Shape,
        operation: impl AsyncFn(u64, usize) -> io::Result<()>,
    ) -> io::Result<Figures> {
        let start = reactor::now();
        let until = start + Duration::from_secs_f64(self.seconds);
        let tally = RefCell::new(Tally::new(start));
        let next_offset = Cell::new(0);
        let lane = async || {
            while !tally.borrow().is_over(reactor::now(), until) {
                let offset = next_offset.get();
                next_offset.set((offset + shape.bytes as u64) % FILE_BYTES);
                let begun = reactor::now();
                operation(offset, shape.bytes).await?;
                tally
                    .borrow_mut()
                    .completed(begun, reactor::now(), 1, shape.bytes as u64);
            }
            io::Result::Ok(())
        };
        try_join_all((0..shape.at_a_time).map(|_| lane())).await?;
        Ok(tally.into_inner().result(None))
    }
}

/// Runs a measurement, and adds the processor time that this process has spent on it.
pub async fn with_cpu_seconds(
    measure: impl Future<Output = io::Result<Figures>>,
) -> io::Result<(Figures, f64)> {
    let before = own_seconds();
    Ok((measure.await?, own_seconds() - before))
}

/// Reads all files to their ends, with as many reads at a time as the broker has.
async fn read_once(paths: &[PathBuf]) -> io::Result<Figures> {
    let mut parts = Vec::new();
    for path in paths {
        let file = Rc::new(DirectFile::open(path, OpenMode::Read)?);
        let offsets = (0..file.len()?).step_by(READS.bytes);
        parts.extend(offsets.map(|offset| (file.clone(), offset)));
    }
    let parts = RefCell::new(parts.into_iter());
    let start = reactor::now();
    let tally = RefCell::new(Tally::new(start));
    let lane = async || {
        loop {
            let next = parts.borrow_mut().next();
            let Some((file, offset)) = next else {
                return io::Result::Ok(());
            };
            let begun = reactor::now();
            let read = file.read(offset, READS.bytes).await?.len() as u64;
            tally.borrow_mut().completed(begun, reactor::now(), 1, read);
        }
    };
    try_join_all((0..READS.at_a_time).map(|_| lane())).await?;
    Ok(tally.into_inner().result(None))
}

/// A new file without a name: nothing remains of it if the command is killed.
fn unnamed_file(dir: &Path) -> io::Result<DirectFile> {
    let path = unused_path(dir);
    let file = DirectFile::open(&path, OpenMode::CreateNew)?;
    reactor::disk::remove_file(&path)?;
    Ok(file)
}

/// An empty file without a name, whose blocks are reserved like those of a segment.
pub fn growing_file(dir: &Path, reserved_bytes: u64) -> io::Result<(DirectFile, File)> {
    let path = unused_path(dir);
    let file = File::open(&path, OpenMode::CreateNew)?;
    let direct = DirectFile::open(&path, OpenMode::ReadWrite);
    reactor::disk::remove_file(&path)?;
    file.allocate(0, reserved_bytes)?;
    Ok((direct?, file))
}

fn unused_path(dir: &Path) -> PathBuf {
    dir.join(format!("ringlog-bench-{:016x}", reactor::random_u64()))
}

pub fn aligned(bytes: &[u8]) -> AlignedBuf {
    let mut buffer = AlignedBuf::with_capacity(bytes.len());
    buffer.extend_from_slice(bytes);
    buffer
}

impl Report {
    fn small_write_cpu_us(&self) -> f64 {
        self.small_writes_cpu_s * 1e6 / self.small_writes.records.max(1) as f64
    }

    fn append_cpu_s_per_gb(&self) -> f64 {
        self.appends_cpu_s * 1e9 / self.appends.bytes.max(1) as f64
    }

    fn to_json(&self) -> serde_json::Value {
        let mut json = json!({
            "write_mb_per_s": self.writes.mb_per_s,
            "read_mb_per_s": self.reads.mb_per_s,
            "small_write_p50_us": self.small_writes.p50_us,
            "small_write_p99_us": self.small_writes.p99_us,
            "small_write_cpu_us": self.small_write_cpu_us(),
            "append_mb_per_s": self.appends.mb_per_s,
            "append_cpu_s_per_gb": self.append_cpu_s_per_gb(),
            "cold_read_mb_per_s": self.cold_reads.as_ref().map(|reads| reads.mb_per_s),
            "direct": self.is_direct,
            "file_system": self.file_system.as_ref().map(FileSystem::to_json),
            "sizing": self.sizing.as_ref().map(Sizing::to_json),
        });
        self.files.add_to(&mut json);
        json
    }

    fn to_text(&self) -> String {
        let cached = if self.is_direct {
            ""
        } else {
            "\nThe file system rejects O_DIRECT: the reads come from the page cache."
        };
        let files = self.cold_reads.as_ref().map_or(String::new(), |reads| {
            format!(", reads of the files {:.0} MB/s", reads.mb_per_s)
        });
        let file_system = self
            .file_system
            .as_ref()
            .map_or("unknown".to_owned(), FileSystem::to_text);
        let sizing = self
            .sizing
            .as_ref()
            .map_or(String::new(), |sizing| format!("\n{}", sizing.to_text()));
        format!(
            "synced writes {:.0} MB/s, synced appends {:.0} MB/s, reads {:.0} MB/s{files}\nsynced write of 4 KiB: p50 {}  p99 {}\nprocessor: {:.2} s per GB of appends, {:.0} us per write of 4 KiB\n{}\nfile system: {file_system}{cached}{sizing}",
            self.writes.mb_per_s,
            self.appends.mb_per_s,
            self.reads.mb_per_s,
            number::micros(self.small_writes.p50_us),
            number::micros(self.small_writes.p99_us),
            self.append_cpu_s_per_gb(),
            self.small_write_cpu_us(),
            self.files.to_text(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A file that stays behind would fill the disk that `cargo xtask compare` measures again and again. Each measurement's time is
    /// over before its first operation, as after a pause of the process.
    #[test]
    fn a_disk_has_figures_and_keeps_no_file() {
        let dir = tempfile::tempdir().unwrap();
        let existing = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(existing.path(), vec![7; 3_000_000]).unwrap();
        let disk = Disk {
            dir: dir.path().to_owned(),
            read_files: vec![existing.path().to_owned()],
            seconds: 0.0,
            files: Files {
                files: 7,
                write_bytes: 16 << 10,
                in_flight: 3,
            },
            json: true,
        };
        let report = on_reactor(disk.measure()).unwrap().unwrap().to_json();
        for key in [
            "write_mb_per_s",
            "read_mb_per_s",
            "small_write_p50_us",
            "small_write_p99_us",
            "append_mb_per_s",
            "cold_read_mb_per_s",
            "files_growing_mb_per_s",
            "files_dsync_mb_per_s",
            "files_fdatasync_mb_per_s",
        ] {
            assert!(report[key].as_f64().unwrap() > 0.0, "{key}: {report}");
        }
        // The kernel counts processor time in steps of 10 ms, so a short run may have none.
        for key in ["small_write_cpu_us", "append_cpu_s_per_gb"] {
            assert!(report[key].as_f64().unwrap() >= 0.0, "{key}: {report}");
        }
        assert_eq!(dir.path().read_dir().unwrap().count(), 0);
    }
}
