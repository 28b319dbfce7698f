//! Writes the seeds that follow from today's APIs and formats into `seeds/`, where libFuzzer reads them.

use std::{fs, io};

use ringlog_fuzz::seeds;

fn main() -> io::Result<()> {
    for seed in seeds::made()? {
        let folder = seeds::folder(seed.target);
        fs::create_dir_all(&folder)?;
        fs::write(folder.join(seed.name), seed.input)?;
    }
    Ok(())
}
