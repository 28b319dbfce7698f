//! The simulations in a soak: new seeds, and the hunts for planted bugs.

use std::fs::OpenOptions;
use std::io::Write;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use crate::shell::{self, Done};
use crate::{build, suites};

/// The gate replays the seeds of this file.
const FOUND_SEEDS: &str = "tests/found-seeds.txt";
/// A simulation prints this before the name and the number of a failed seed.
const FINDING: &str = "finding: ";

/// The simulation of the storage engine must find each planted bug within this number of seeds.
const ENGINE_HUNT_SEEDS: &str = "3000";

/// Each simulation with its seeds in one round, which take some seconds.
const ROUND: &[(&str, u64)] = &[
    ("engine", 500),
    ("quorum", 1000),
    ("faults", 200),
    ("damage", 40),
    ("transactions", 20),
    ("groups", 20),
    ("shares", 20),
    ("registry", 20),
    ("churn", 1),
    ("floods", 8),
    ("tiered", 10),
    ("restore", 10),
    ("mirror", 8),
    ("mirror-compaction", 1),
    ("balance", 8),
    ("move-rate", 1),
    ("other-url", 3),
    ("bucket-outage", 1),
    ("isolation", 10),
    ("suspension", 10),
    ("stalled-work", 1),
    ("takeover", 10),
    ("restarts", 5),
    ("may-stop", 16),
    ("store-move", 12),
    ("store-mistakes", 12),
    ("controllers", 10),
    ("full-store", 10),
    ("full-disk", 40),
    ("liveness", 20),
    ("late-fetch", 10),
    ("predecessor", 5),
    ("lone-coordinator", 3),
    ("deposed-coordinator", 3),
    ("unanswered-join", 4),
    ("hung-election", 4),
    ("cut-off", 4),
    ("unreachable-controller", 4),
    ("clocks", 3),
    ("absence", 3),
    ("last-copy", 3),
    ("second-process", 3),
    ("blind-leader", 3),
    ("blind-broker", 3),
    ("controller-copy", 3),
    ("voter-copy", 6),
    ("outdated-copy", 3),
    ("restored-voters", 2),
    ("wrong-address", 3),
    ("late-witness", 3),
    ("scattered-damage", 3),
    ("repair-retry", 1),
    ("damaged-offsets", 3),
    ("absent-files", 3),
    ("checkpoint", 10),
    ("first-requests", 5),
    ("abandoned-shares", 2),
    ("slow-directory", 3),
    ("directory-moves", 3),
    ("distant-replicas", 4),
    ("ordinary-day", 3),
    ("leader-changes", 3),
    ("two-elections", 8),
    ("many-shards", 2),
    ("unequal-shards", 1),
    ("slow-link", 1),
    ("busy-neighbour", 2),
    ("returning-follower", 2),
    ("follower-stream", 2),
];

pub fn build() -> Done {
    shell::run(build::tests().args(["--no-run", "--lib"]))?;
    shell::run(optimised().args(["--no-run", "--test", "*simulation"]))
}

/// Runs all fixed seeds, of which the gate runs only the first.
pub fn fixed_seeds() -> Done {
    shell::all_of(
        ROUND
            .iter()
            .map(|(name, _)| run(name, simulation(name).env("SEEDS", "all"))),
    )
}

/// Each planted bug must be found, or the simulations prove less than they claim.
pub fn hunt() -> Done {
    let mut engine = test_target("simulation", &["planted"]);
    engine.env("SEEDS", ENGINE_HUNT_SEEDS);
    let clusters = test_target("cluster_simulation", &["planted"]);
    shell::all_of([run("engine-hunt", &engine), run("cluster-hunt", &clusters)])
}

/// Runs rounds of new seeds until the time is over, and at least one.
pub fn search(time: Duration, first_seed: u64) -> Done {
    let began = Instant::now();
    let mut results = Vec::new();
    for round in 0.. {
        for &(name, count) in ROUND {
            if round > 0 && began.elapsed() > time {
                return shell::all_of(results);
            }
            let first = first_seed + round * count;
            shell::step(&format!("{name}: FIRST_SEED={first} SEEDS={count}"));
            let mut seeds = simulation(name);
            seeds.env("FIRST_SEED", first.to_string());
            seeds.env("SEEDS", count.to_string());
            results.push(
                run(name, &seeds).map_err(|_| format!("{name} fails with FIRST_SEED={first} SEEDS={count}")),
            );
        }
    }
    shell::all_of(results)
}

fn simulation(name: &str) -> Command {
    match name {
        "engine" => test_target("simulation", &[]),
        "quorum" => {
            // `--lib` builds the unit tests of all crates, which would take long with optimisation.
            let mut test = build::tests();
            test.args(["--lib", "--", "--nocapture", "quorum::sim::seeds"]);
            test
        }
        scenario => test_target("cluster_simulation", &[scenario]),
    }
}

fn test_target(name: &str, arguments: &[&str]) -> Command {
    let mut test = optimised();
    test.args(["--test", name, "--"]).args(arguments);
    test
}

fn optimised() -> Command {
    let mut test = build::tests();
    test.arg("--profile=soak");
    test
}

fn run(name: &str, simulation: &Command) -> Done {
    let mut findings = Vec::new();
    let done = shell::run_by_line(&mut suites::watched(name, simulation), |line| {
        findings.extend(line.strip_prefix(FINDING).map(str::to_owned));
    });
    keep(&findings, &shell::root().join(FOUND_SEEDS))?;
    done
}

/// Appends the findings that the file does not have yet.
fn keep(findings: &[String], path: &Path) -> Done {
    for finding in findings {
        if shell::read(path)?
            .lines()
            .any(|line| line.split('#').next().map(str::trim) == Some(finding))
        {
            continue;
        }
        let file = OpenOptions::new().append(true).open(path);
        file.and_then(|mut file| writeln!(file, "{finding}"))
            .map_err(|why| format!("{}: {why}", path.display()))?;
        shell::step(&format!(
            "added `{finding}` to {FOUND_SEEDS}: the gate fails until it is mended"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A finding that is not kept is lost with the log of its soak.
    #[test]
    fn a_finding_is_appended_once() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        std::fs::write(file.path(), "# findings\nengine 7 # a torn tail\n").expect("written");
        let findings = ["engine 7", "shares 70", "shares 70", "shares 7"].map(str::to_owned);
        keep(&findings, file.path()).expect("kept");
        let expected = "# findings\nengine 7 # a torn tail\nshares 70\nshares 7\n";
        assert_eq!(shell::read(file.path()).as_deref(), Ok(expected));
    }
}
