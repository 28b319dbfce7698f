//! `cargo xtask test`: the gate. It compiles one profile, and runs every test against it with fixed seeds.
//!
//! Tests that wait (for timers, stores, elections, JVMs) run in front. Work that needs the processor runs beside them. The suites with
//! sessions of one second get only a simulation beside them, because a compiler's writes could delay an fsync for that long.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::background::Background;
use crate::shell::{self, Done};
use crate::stages::Stages;
use crate::suites::{self, Counts, Group};
use crate::{build, install};

const USAGE: &str = "\
usage: cargo xtask test [OPTION]...

  --only NAME   run only the suites whose names contain NAME; may be repeated
  --thorough    run all cases of the suites: needs root, and takes much longer
  --long        the same, with three rounds of the cluster drills
  --quick       the default
  --verify      also run `cargo xtask verify`, in the time that the tests leave; not with --only
  --beside N    run N suites side by side (default 3; a whole gate runs 4 of those that tolerate load)";

pub fn run(arguments: &[String]) -> Done {
    // The harness gets all other options.
    let (verify, arguments): (Vec<String>, Vec<String>) =
        arguments.iter().cloned().partition(|word| word == "--verify");
    let with_verify = !verify.is_empty();
    let mut words = arguments.iter();
    let (mut is_only, mut is_thorough) = (false, false);
    while let Some(word) = words.next() {
        match word.as_str() {
            "help" | "--help" => return Err(USAGE.to_owned()),
            "--quick" => {}
            "--thorough" | "--long" => is_thorough = true,
            "--only" | "--beside" => {
                is_only |= word == "--only";
                words
                    .next()
                    .ok_or_else(|| format!("{word} needs a value\n\n{USAGE}"))?;
            }
            other => return Err(format!("{other}: no such option\n\n{USAGE}")),
        }
    }
    if is_only && with_verify {
        return Err(format!("--verify and --only exclude each other\n\n{USAGE}"));
    }
    if is_thorough {
        install::all()?;
        install::emulators()?;
    }
    // with --only, all other tests would only delay the result
    if is_only {
        install::all()?;
        let broker = if is_other_broker() {
            PathBuf::new()
        } else {
            build::gate_broker()?
        };
        return shell::run(suites::command(&broker).args(arguments));
    }
    let (mut stages, mut counts) = (Stages::default(), Counts::default());
    if let Some(broker) = stages.run(
        "build of the broker and its tests, installation of foreign clients",
        prepare,
    ) {
        test_all(&mut stages, &mut counts, &broker, &arguments, with_verify);
    }
    // a failure outside of the suites has no case that would count it
    counts.failed = counts.failed.max(stages.failed_count());
    let done = stages.finish();
    println!("{counts}");
    done
}

fn is_other_broker() -> bool {
    let is_kafka = std::env::var_os("RINGLOG_TEST_TARGET").is_some_and(|target| target == "kafka");
    is_kafka || std::env::var_os("RINGLOG_TEST_BINARY").is_some()
}

fn prepare() -> Done<PathBuf> {
    let building = Background::start("build of the tests", vec![build::test_programs()]);
    let installed = install::all();
    shell::all_of([building.finish(), installed])?;
    build::gate_broker()
}

fn verify() -> Command {
    let mut verify = shell::program(build::xtask());
    verify.arg("verify");
    verify
}

fn simulation(scenarios: &str) -> Command {
    suites::watched(scenarios, &build::test_target("cluster_simulation", &[scenarios]))
}

fn test_all(
    stages: &mut Stages,
    counts: &mut Counts,
    broker: &Path,
    arguments: &[String],
    with_verify: bool,
) {
    let clusters = simulation("except-faults");
    // Clippy locks cargo's target folder, which the tests of the crates and the simulations need for their start.
    let (what, commands) = match with_verify {
        true => ("simulations of clusters, then verify", vec![clusters, verify()]),
        false => ("simulations of clusters", vec![clusters]),
    };
    let background = Background::start(what, commands);
    stages.run("tests of the crates", || {
        let mut tests = build::tests();
        tests.arg("--no-fail-fast").envs(install::stores()?);
        shell::run(&mut suites::watched("crates", &tests))
    });
    let mut run = |group: Group| counts.run(suites::command(broker).args(group.arguments()).args(arguments));
    stages.run("suites", || run(Group::Steady));
    stages.run("rest of the work in the background", || background.finish());
    let faults = Background::start("simulation of faults", vec![simulation("faults")]);
    stages.run("suites with sessions of one second", || run(Group::Sensitive));
    stages.run("rest of the simulation of faults", || faults.finish());
}
