//! `cargo xtask fuzz-smoke`: runs each fuzz target for a short time, starting with its seeds.

use crate::shell::{self, Done};
use std::fs;
use std::io::{self, Write};
use std::iter;
use std::sync::{Mutex, PoisonError};
use std::thread;

const SECONDS: u32 = 15;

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

/// The longest input and the largest single allocation, as fuzz/README.md recommends.
const LIMITS: [&str; 2] = ["-malloc_limit_mb=64", "-max_len=8192"];

pub fn smoke(arguments: &[String]) -> Done {
    let seconds = match arguments.first() {
        Some(text) => text.parse::<u32>().map_err(|why| format!("{text}: {why}"))?,
        None => SECONDS,
    };
    if !shell::have("cargo-fuzz") {
        shell::step("installing cargo-fuzz");
        shell::run(shell::cargo().args(["install", "cargo-fuzz", "--locked", "--quiet"]))?;
    }
    shell::step("building the fuzz targets");
    shell::run(&mut fuzz("build"))?;
    // a new API or format without a seed would be tried only by chance
    shell::step("writing the seeds");
    shell::run(fuzz("run").arg("seeds"))?;
    let targets = Mutex::new(targets()?);
    // each target runs on one thread
    let lanes = thread::available_parallelism().map_or(1, usize::from);
    // run all targets, so that one finding does not hide another
    let one_lane = || -> Vec<String> {
        iter::from_fn(|| next(&targets))
            .filter_map(|target| smoke_one(&target, seconds).err())
            .collect()
    };
    let failures: Vec<String> = thread::scope(|scope| {
        let running: Vec<_> = (0..lanes).map(|_| scope.spawn(one_lane)).collect();
        let panicked = |_| vec!["a thread has panicked".to_owned()];
        running
            .into_iter()
            .flat_map(|lane| lane.join().unwrap_or_else(panicked))
            .collect()
    });
    if failures.is_empty() {
        return Ok(());
    }
    Err(failures.join("\n"))
}

fn next(targets: &Mutex<Vec<String>>) -> Option<String> {
    targets.lock().unwrap_or_else(PoisonError::into_inner).pop()
}

fn smoke_one(target: &str, seconds: u32) -> Done {
    let is_small = SMALL.contains(&target);
    let seconds = if is_small { seconds.div_ceil(3) } else { seconds };
    let corpus = format!("fuzz/corpus/{target}");
    fs::create_dir_all(shell::root().join(&corpus)).map_err(|why| format!("{corpus}: {why}"))?;
    let mut command = fuzz("run");
    command.args([target, &corpus]);
    let seeds = format!("fuzz/seeds/{target}");
    if shell::root().join(&seeds).exists() {
        command.arg(seeds);
    }
    command
        .arg("--")
        .arg(format!("-max_total_time={seconds}"))
        .args(LIMITS)
        .arg("-verbosity=0")
        .arg("-print_final_stats=1");
    let mut said = format!("== fuzz {target}, {seconds} s\n").into_bytes();
    let done = shell::run_kept(&mut command, &mut said);
    let _ = io::stderr().lock().write_all(&said); // the reader may have closed the pipe
    done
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
    // The build takes much longer than the runs. Its crates wait for each other, and by default each uses one core.
    command.env("CARGO_PROFILE_RELEASE_OPT_LEVEL", "1");
    command.args(["fuzz", subcommand, "--codegen-units=16"]);
    command
}
