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

const SECONDS: u64 = 15;
/// libFuzzer chooses a seed itself.
const ANY_SEED: u32 = 0;

/// Formats with few fields. At 100,000 inputs a second, a third of the time covers them.
const SMALL: [&str; 7] = [
    "epoch_checkpoint",
    "offset_index",
    "producer_snapshot",
    "quarantine",
    "text_files",
    "time_index",
    "transaction_index",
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
    search(targets()?, seconds, ANY_SEED)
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
    let thirds: u64 = targets.iter().map(|target| thirds_of(target)).sum();
    let seconds = time.as_secs() * lanes() as u64 * 3 / thirds.max(1);
    search(targets, seconds, seed as u32)
}

fn search(targets: Vec<String>, seconds: u64, seed: u32) -> Done {
    let targets = Mutex::new(targets);
    // run all targets, so that one finding does not hide another
    let one_lane =
        || shell::all_of(iter::from_fn(|| next(&targets)).map(|target| search_one(&target, seconds, seed)));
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

/// Each target runs on one thread.
fn lanes() -> usize {
    thread::available_parallelism().map_or(1, usize::from)
}

fn next(targets: &Mutex<Vec<String>>) -> Option<String> {
    targets.lock().unwrap_or_else(PoisonError::into_inner).pop()
}

fn thirds_of(target: &str) -> u64 {
    if SMALL.contains(&target) { 1 } else { 3 }
}

fn search_one(target: &str, seconds: u64, seed: u32) -> Done {
    // for libFuzzer, no seconds mean no limit
    let seconds = (seconds * thirds_of(target)).div_ceil(3).max(1);
    let (corpus, seeds) = (format!("fuzz/corpus/{target}"), format!("fuzz/seeds/{target}"));
    fs::create_dir_all(shell::root().join(&corpus)).map_err(|why| format!("{corpus}: {why}"))?;
    let mut command = fuzz("run");
    command
        .args([target, &corpus, &seeds, "--"])
        .arg(format!("-max_total_time={seconds}"))
        .arg(format!("-seed={seed}"))
        .arg(format!("-artifact_prefix={seeds}/"))
        .args(LIMITS)
        .args(["-verbosity=0", "-print_funcs=0", "-print_final_stats=1"]);
    let mut said = format!("== fuzz {target}, {seconds} s\n").into_bytes();
    let done = shell::run_kept(&mut command, &mut said);
    let _ = io::stderr().lock().write_all(&said); // the reader may have closed the pipe
    done.map_err(|_| format!("{target} has failed; an input that fails is now in {seeds}"))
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
    // a little optimisation compiles several times as quickly as cargo-fuzz's default
    command.env("CARGO_PROFILE_DEV_OPT_LEVEL", "1");
    command.env("CARGO_INCREMENTAL", "0");
    command.args(["fuzz", subcommand, "--dev", "--codegen-units=16"]);
    // build scripts read RUSTC_BOOTSTRAP: in the folder of the gate, each change of it would compile everything again
    command.args(["--target-dir", "fuzz/target"]);
    command
}
