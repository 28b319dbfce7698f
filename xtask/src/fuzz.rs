//! Runs the fuzz targets under libFuzzer with the address sanitizer: for `cargo xtask fuzz-smoke`, and for the soak.
//!
//! An input that fails is written among the seeds of its target, so the gate replays it from then on.

use crate::install;
use crate::shell::{self, Done};
use std::fs;
use std::io::{self, Write};
use std::iter;
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

/// Time of an ordinary target.
const SECONDS: u64 = 15;
/// libFuzzer chooses a seed itself.
const ANY_SEED: u32 = 0;

/// Formats with few fields. At 100,000 inputs a second, a few seconds cover them.
const SMALL: [&str; 8] = [
    "epoch_checkpoint",
    "offset_index",
    "producer_snapshot",
    "quarantine",
    "text_files",
    "time_index",
    "transaction_index",
    "zookeeper_replies",
];

/// The largest single allocation and the longest input, as fuzz/README.md recommends. An input that takes a minute hangs; one that is
/// only slow on a busy machine is no finding.
const LIMITS: [&str; 4] = [
    "-malloc_limit_mb=64",
    "-max_len=8192",
    "-timeout=60",
    "-report_slow_units=60",
];

pub fn smoke(arguments: &[String]) -> Done {
    let seconds = match arguments.first() {
        Some(text) => text.parse::<u64>().map_err(|why| format!("{text}: {why}"))?,
        None => SECONDS,
    };
    prepare()?;
    let seconds_of = |target: &str| seconds * weight(target).min(SECONDS) / SECONDS;
    search(targets()?, seconds_of, ANY_SEED)
}

/// Builds the targets and writes their seeds.
pub fn prepare() -> Done {
    install::require(&["cargo-fuzz"])?;
    shell::step("building the fuzz targets");
    shell::run(&mut fuzz("build"))?;
    // a new API or format without a seed would be tried only by chance
    shell::step("writing the seeds");
    shell::run(fuzz("run").arg("seeds"))
}

/// Divides the time among the targets.
pub fn search_for(time: Duration, seed: u64) -> Done {
    let targets = targets()?;
    let total_weight = targets.iter().map(|target| weight(target)).sum();
    let seconds_of = |target: &str| share_seconds(target, total_weight, time, lanes());
    search(targets, seconds_of, seed as u32)
}

/// Seconds of a target in a search of 13 minutes on two cores.
fn weight(target: &str) -> u64 {
    match target {
        // After a crash, these two parsers decide which records survive.
        "segment_recovery" | "journal_file" => 600,
        // Each input opens logs several times, so a second covers only some dozen inputs.
        "log_operations" | "log_directory" => 73,
        "record_batch" => 2 * SECONDS,
        _ if SMALL.contains(&target) => 4,
        _ => SECONDS,
    }
}

/// A target runs on one lane, so it gets at most the time of the whole search.
fn share_seconds(target: &str, total_weight: u64, time: Duration, lanes: usize) -> u64 {
    (time.as_secs() * lanes as u64 * weight(target) / total_weight).min(time.as_secs())
}

fn search(mut targets: Vec<String>, seconds_of: impl Fn(&str) -> u64 + Sync, seed: u32) -> Done {
    // The lanes take the longest targets first, from the end of the list, and so finish together.
    targets.sort_by_key(|target| weight(target));
    let targets = Mutex::new(targets);
    let run = |target: String| search_one(&target, seconds_of(&target), seed);
    // run all targets, so that one finding does not hide another
    let one_lane = || shell::all_of(iter::from_fn(|| next(&targets)).map(run));
    thread::scope(|scope| {
        let running: Vec<_> = (0..lanes()).map(|_| scope.spawn(one_lane)).collect();
        let panicked = |_| Err("a thread has panicked".to_owned());
        shell::all_of(
            running
                .into_iter()
                .map(|lane| lane.join().unwrap_or_else(panicked)),
        )
    })
}

/// Number of targets that run at a time. Each target runs on one thread.
fn lanes() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

fn next(targets: &Mutex<Vec<String>>) -> Option<String> {
    targets.lock().unwrap_or_else(PoisonError::into_inner).pop()
}

fn search_one(target: &str, seconds: u64, seed: u32) -> Done {
    // for libFuzzer, no seconds mean no limit
    let seconds = seconds.max(1);
    let (corpus, seeds) = (format!("corpus/{target}"), format!("seeds/{target}"));
    fs::create_dir_all(shell::root().join("fuzz").join(&corpus))
        .map_err(|why| format!("fuzz/{corpus}: {why}"))?;
    let mut command = fuzz("run");
    command
        .args([target, &corpus, &seeds, "--"])
        .arg(format!("-max_total_time={seconds}"))
        .arg(format!("-seed={seed}"))
        .arg(format!("-artifact_prefix={seeds}/"))
        .args(LIMITS)
        .args(["-verbosity=0", "-print_funcs=0", "-print_final_stats=1"]);
    if target == "log_operations" {
        // Tasks of its reactor outlive an input. libFuzzer would suspect a leak, repeat the input and scan the whole heap.
        // The sanitizer still reports leaks at the exit.
        command.arg("-detect_leaks=0");
    }
    let mut said = format!("== fuzz {target}, {seconds} s\n").into_bytes();
    let done = shell::run_kept(&mut command, &mut said);
    let _ = io::stderr().lock().write_all(&said); // the reader may have closed the pipe
    done.map_err(|_| format!("{target} has failed; an input that fails is now in fuzz/{seeds}"))
}

/// The files of `fuzz/fuzz_targets`. `cargo fuzz list` would also name the program that creates the seeds.
fn targets() -> Done<Vec<String>> {
    let folder = shell::root().join("fuzz/fuzz_targets");
    let entries = fs::read_dir(&folder).map_err(|why| format!("{}: {why}", folder.display()))?;
    let mut names: Vec<String> = entries
        .filter_map(|entry| Some(entry.ok()?.path().file_stem()?.to_string_lossy().into_owned()))
        .collect();
    names.sort();
    Ok(names)
}

fn fuzz(subcommand: &str) -> std::process::Command {
    let mut command = shell::cargo();
    // cargo-fuzz needs unstable compiler flags; this variable makes the stable toolchain accept them
    command.env("RUSTC_BOOTSTRAP", "1");
    command.env("CARGO_INCREMENTAL", "0");
    // fuzz/.cargo/config.toml optimises the profile `dev`
    command.current_dir(shell::root().join("fuzz"));
    // the coverage counters prevent inlining between codegen units
    command.args(["fuzz", subcommand, "--dev", "--codegen-units=1"]);
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    /// fuzz/README.md promises this time. A new or renamed target must not take it away.
    #[test]
    fn thirteen_minutes_give_ten_to_the_parsers_of_the_log_and_the_journal() {
        let targets = targets().expect("the folder is readable");
        let total_weight = targets.iter().map(|target| weight(target)).sum();
        let time = Duration::from_secs(13 * 60 - 1); // the soak's clock is already running
        for lanes in [2, 64] {
            let is_long =
                |target: &&String| (600..780).contains(&share_seconds(target, total_weight, time, lanes));
            let long: Vec<&str> = targets.iter().filter(is_long).map(String::as_str).collect();
            assert!(
                long.contains(&"segment_recovery") && long.contains(&"journal_file"),
                "{long:?}"
            );
        }
    }
}
