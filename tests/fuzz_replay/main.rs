//! Feeds each fuzz target with its seeds, its past findings and a fixed number of their mutations. Every run tries the same inputs.

mod allocations;
mod mutation;

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::panic::catch_unwind;
use std::path::{Path, PathBuf};

use engine::planted::{self, Bug};
use ringlog_fuzz::seeds;
use ringlog_fuzz::targets::{self, Target};

use crate::mutation::Mutations;

/// The largest allocation allowed. It equals libFuzzer's `-malloc_limit_mb` in the soak.
const ALLOCATION_BYTES_MAX: usize = 64 << 20;

/// Without this test, a parser could panic again on an input that was mended once, or on a new API.
#[test]
fn every_target_survives_its_seeds_and_their_mutations() {
    let made = seeds::made().expect("the seeds can be made");
    let mut failures = Vec::new();
    for target in targets::ALL {
        let mut inputs = stored(target.name);
        let of_target = made.iter().filter(|seed| seed.target == target.name);
        inputs.extend(of_target.map(|seed| (seed.name.clone(), seed.input.clone())));
        assert!(!inputs.is_empty(), "{} has no seed", target.name);
        if let Err(finding) = replay(target, &inputs) {
            failures.push(finding.keep(target.name));
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

/// A program without a row in the table would be searched by the soak, but its findings would never be replayed.
#[test]
fn the_table_names_every_program_and_every_folder_of_seeds() {
    let in_table: BTreeSet<String> = targets::ALL.iter().map(|target| target.name.to_owned()).collect();
    for folder in ["fuzz_targets", "seeds"] {
        let paths = files(&fuzz_folder().join(folder));
        let found: BTreeSet<String> = paths
            .iter()
            .map(|path| name_of(&path.with_extension("")))
            .collect();
        assert_eq!(found, in_table, "{folder}");
    }
}

/// If the replay missed these faults, every target would pass.
#[test]
fn a_panic_and_a_large_allocation_are_found() {
    let inputs = BTreeMap::from([("four-bytes".to_owned(), vec![0, 0, 0, 1])]);
    let finding_of = |run| {
        let target = Target {
            name: "planted",
            run,
            mutations: 1_000,
        };
        replay(&target, &inputs).err()
    };
    assert!(finding_of(|_| {}).is_none());
    let unchecked_index = finding_of(|input| assert_ne!(input[3], 0xff)).expect("a finding");
    assert_eq!(unchecked_index.fault, "panics");
    let unchecked_length = finding_of(|input| {
        let length = input
            .first_chunk()
            .map_or(0, |length| u32::from_be_bytes(*length));
        std::hint::black_box(Vec::<u8>::with_capacity(length as usize % (1 << 28)));
    });
    assert!(
        unchecked_length
            .expect("a finding")
            .fault
            .starts_with("allocates")
    );
}

/// If the directory's damage reached neither recovery nor an interrupted compaction, that target would pass with any engine.
#[test]
fn the_seeds_of_a_directory_find_planted_bugs() {
    fn replay_seeds() {
        for seed in stored("log_directory").values() {
            targets::log_directory::run(seed);
        }
    }
    planted::assert_fails_with(Bug::CompactionDiscarded, replay_seeds, "is lost");
    planted::assert_fails_with(Bug::CrcSkippedInRecovery, replay_seeds, "invalid");
}

/// An input that a target does not survive.
struct Finding {
    /// The seed, and the number of its mutation; 0 is the seed itself.
    origin: String,
    fault: String,
    input: Vec<u8>,
}

impl Finding {
    /// Writes the input to where libFuzzer writes its own findings. Returns the text of the failure.
    fn keep(&self, target: &str) -> String {
        let folder = fuzz_folder().join("artifacts").join(target);
        let file = folder.join(&self.origin);
        fs::create_dir_all(folder).expect("a folder for findings");
        fs::write(&file, &self.input).expect("the finding is written");
        format!("{target} {} on {}", self.fault, file.display())
    }
}

/// Stops at the first finding, because a target may be unusable after a panic.
fn replay(target: &Target, seeds: &BTreeMap<String, Vec<u8>>) -> Result<(), Finding> {
    for (name, seed) in seeds {
        let mutations = Mutations::of(seed).take(target.mutations as usize);
        for (number, input) in [seed.clone()].into_iter().chain(mutations).enumerate() {
            let (outcome, largest_bytes) = allocations::largest(|| catch_unwind(|| (target.run)(&input)));
            let fault = match outcome {
                Err(_) => "panics".to_owned(),
                Ok(()) if largest_bytes > ALLOCATION_BYTES_MAX => {
                    format!("allocates {largest_bytes} bytes at once")
                }
                Ok(()) => continue,
            };
            return Err(Finding {
                origin: format!("{name}-{number}"),
                fault,
                input,
            });
        }
    }
    Ok(())
}

fn stored(target: &str) -> BTreeMap<String, Vec<u8>> {
    let read = |path: &PathBuf| (name_of(path), fs::read(path).expect("a seed can be read"));
    files(&seeds::folder(target)).iter().map(read).collect()
}

fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).unwrap_or_else(|why| panic!("{}: {why}", folder.display()));
    entries.map(|entry| entry.expect("an entry").path()).collect()
}

fn name_of(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

fn fuzz_folder() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/fuzz"))
}
