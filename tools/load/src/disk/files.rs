//! The part of `ringlog bench disk` that writes to many files in turn, as a broker does for many partitions.
//!
//! A sync of a growing file also has to store its length and its extents. A sync of blocks that were written before does not.

use std::cell::{Cell, RefCell};
use std::io;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use futures_util::future::try_join_all;
use reactor::{BLOCK_BYTES, DirectFile, File};
use serde_json::{Value, json};

use super::{FILE_BYTES, aligned, growing_file, with_cpu_seconds};
use crate::figures::Figures;
use crate::payload::Text;
use crate::tally::Tally;

/// The untimed writes that give every block its first content.
const FILL_BYTES: usize = 1 << 20;
const WRITE_BYTES_MAX: usize = 16 << 20;

#[derive(Debug, Args)]
pub struct Files {
    /// Number of files in the measurements with many files. Each needs two descriptors.
    #[arg(long, value_name = "N", default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    pub files: u32,
    /// Size of each write to these files, a multiple of 4096.
    #[arg(long, value_name = "BYTES", default_value_t = 64 << 10, value_parser = parse_write_bytes)]
    pub write_bytes: usize,
    /// Writes to these files at a time.
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=1024))]
    pub in_flight: u32,
}

fn parse_write_bytes(text: &str) -> Result<usize, String> {
    let is_valid = |bytes: &usize| (1..=WRITE_BYTES_MAX).contains(bytes) && bytes.is_multiple_of(BLOCK_BYTES);
    let bytes = text.parse().ok().filter(is_valid);
    bytes.ok_or_else(|| format!("expected a multiple of {BLOCK_BYTES}, up to {WRITE_BYTES_MAX}"))
}

/// How a write becomes durable.
#[derive(Debug, Clone, Copy)]
enum Durability {
    Dsync,
    Fdatasync,
}

/// Figures of a measurement, and the processor seconds that it took.
type Measured = (Figures, f64);

pub struct Report {
    shape: String,
    growing: Measured,
    dsync: Measured,
    fdatasync: Measured,
}

impl Files {
    pub async fn measure(&self, dir: &Path, each: Duration) -> io::Result<Report> {
        let mut content = vec![0; self.write_bytes.max(FILL_BYTES)];
        Text::new().fill(&mut content);
        let piece = &content[..self.write_bytes];
        let files = (0..self.files).map(|_| growing_file(dir, self.file_bytes()));
        let files = files.collect::<io::Result<Vec<_>>>()?;

        // One pass only: a second one would find written blocks.
        let pass = self.file_bytes() / self.write_bytes as u64 * u64::from(self.files);
        let growing = with_cpu_seconds(self.write(&files, piece, Durability::Fdatasync, each, pass)).await?;
        for (direct, _) in &files {
            for offset in (0..self.file_bytes()).step_by(FILL_BYTES) {
                let bytes = FILL_BYTES.min((self.file_bytes() - offset) as usize);
                direct.write_blocking(&aligned(&content[..bytes]), offset)?;
            }
            direct.sync_data_blocking()?;
        }
        let overwrite = |durability| with_cpu_seconds(self.write(&files, piece, durability, each, u64::MAX));
        Ok(Report {
            shape: format!(
                "{} files, writes of {} KiB, {} at a time",
                self.files,
                self.write_bytes >> 10,
                self.in_flight
            ),
            growing,
            dsync: overwrite(Durability::Dsync).await?,
            fdatasync: overwrite(Durability::Fdatasync).await?,
        })
    }

    /// The files share the space of the other measurements, but each holds at least one write.
    fn file_bytes(&self) -> u64 {
        let write_bytes = self.write_bytes as u64;
        (FILE_BYTES / u64::from(self.files) / write_bytes).max(1) * write_bytes
    }

    /// The file and the offset of the write with this number.
    fn position(&self, number: u64) -> (usize, u64) {
        let files = u64::from(self.files);
        (
            (number % files) as usize,
            number / files * self.write_bytes as u64 % self.file_bytes(),
        )
    }

    /// Writes to the files in turn, until the time is over or `writes_max` are done.
    async fn write(
        &self,
        files: &[(DirectFile, File)],
        piece: &[u8],
        durability: Durability,
        time: Duration,
        writes_max: u64,
    ) -> io::Result<Figures> {
        let start = reactor::now();
        let tally = RefCell::new(Tally::new(start));
        let next = Cell::new(0);
        let lane = async || {
            while !tally.borrow().is_over(reactor::now(), start + time) && next.get() < writes_max {
                let (index, offset) = self.position(next.replace(next.get() + 1));
                let (direct, file) = &files[index];
                let begun = reactor::now();
                match durability {
                    Durability::Dsync => direct.write_synced(aligned(piece), offset).await.1?,
                    Durability::Fdatasync => {
                        direct.write_whole_blocks(aligned(piece), offset).await.1?;
                        file.sync_data().await?;
                    }
                }
                tally
                    .borrow_mut()
                    .completed(begun, reactor::now(), 1, piece.len() as u64);
            }
            io::Result::Ok(())
        };
        try_join_all((0..self.in_flight).map(|_| lane())).await?;
        Ok(tally.into_inner().result(None))
    }
}

impl Report {
    pub fn growing_mb_per_s(&self) -> f64 {
        self.growing.0.mb_per_s
    }

    /// Each measurement with its name in JSON keys, and its name in the text.
    fn parts(&self) -> [(&str, &str, &Measured); 3] {
        [
            ("growing", "growing files, fdatasync", &self.growing),
            ("dsync", "written blocks, DSYNC", &self.dsync),
            ("fdatasync", "written blocks, fdatasync", &self.fdatasync),
        ]
    }

    /// Adds the keys of these measurements to a JSON object.
    pub fn add_to(&self, json: &mut Value) {
        for (key, _, measured) in self.parts() {
            json[format!("files_{key}_mb_per_s")] = json!(measured.0.mb_per_s);
            json[format!("files_{key}_p99_us")] = json!(measured.0.p99_us);
            json[format!("files_{key}_cpu_s_per_gb")] = json!(cpu_s_per_gb(measured));
        }
    }

    pub fn to_text(&self) -> String {
        let lines = self.parts().map(|(_, name, measured)| {
            let p99 = cli::output::number::micros(measured.0.p99_us);
            format!(
                "\n  {name}: {:.0} MB/s, p99 {p99}, processor {:.2} s per GB",
                measured.0.mb_per_s,
                cpu_s_per_gb(measured)
            )
        });
        format!("{}:{}", self.shape, lines.concat())
    }
}

fn cpu_s_per_gb((figures, cpu_s): &Measured) -> f64 {
    cpu_s * 1e9 / figures.bytes.max(1) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A write beyond the written blocks would measure a growing file under the wrong name.
    #[test]
    fn writes_go_round_the_files_and_stay_inside() {
        let files = Files {
            files: 100,
            write_bytes: 64 << 10,
            in_flight: 1,
        };
        assert_eq!(files.file_bytes(), 81 << 16);
        let positions = [0, 99, 100, 8099, 8100].map(|number| files.position(number));
        assert_eq!(positions, [(0, 0), (99, 0), (0, 1 << 16), (99, 80 << 16), (0, 0)]);
    }

    #[test]
    fn a_write_has_whole_blocks() {
        assert_eq!(parse_write_bytes("16384"), Ok(16384));
        for wrong in ["0", "1000", "64k", "33554432"] {
            assert!(parse_write_bytes(wrong).is_err(), "{wrong}");
        }
    }
}
