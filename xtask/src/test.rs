//! `cargo xtask test`: the suites with third-party programs, against the broker that `cargo test` builds.
//!
//! Suites mostly wait (for timers, stores, elections, JVMs), so `verify` can run beside them. The suites with sessions of one second run
//! after it, because a compiler's writes could delay an fsync for that long.

use std::process::Command;

use crate::background::Background;
use crate::build;
use crate::shell::{self, Done};
use crate::stages::Stages;
use crate::suites::{Counts, Group, Pace, Selection};

const USAGE: &str = "\
usage: cargo xtask test [OPTION]...

  --only NAME   run only the suites whose names contain NAME; may be repeated
  --thorough    run all cases of the suites: needs root, and takes much longer
  --long        the same, with three rounds of the cluster drills
  --quick       the default
  --verify      also run `cargo xtask verify`, in the time that the suites leave; not with --only
  --beside N    run N suites side by side (default 3; a whole gate runs 4)
  --no-run      only check and install what the suites need";

struct Options<'a> {
    only: Vec<&'a str>,
    pace: Pace,
    beside: Option<&'a str>,
    with_verify: bool,
    with_run: bool,
}

pub fn run(arguments: &[String]) -> Done {
    if arguments
        .first()
        .is_some_and(|word| word == "help" || word == "--help")
    {
        return Err(USAGE.to_owned());
    }
    let options = Options::parse(arguments).map_err(|why| format!("{why}\n\n{USAGE}"))?;
    let selection = Selection::install(&options.only, options.pace)?;
    if !options.with_run {
        return Ok(());
    }
    let harness = |group| -> Done<Command> {
        let mut harness = selection.harness(group, build::gate_broker)?;
        harness.args(options.beside.map(|count| format!("--beside={count}")));
        Ok(harness)
    };
    let (mut stages, mut counts) = (Stages::default(), Counts::default());
    shell::step("building the broker");
    if options.only.is_empty() {
        // The builds come first, because clippy locks cargo's target folder.
        let mut steady = harness(Some(Group::Steady))?;
        let mut sensitive = harness(Some(Group::Sensitive))?;
        let verify = options.with_verify.then(|| Background::start("verify", verify()));
        stages.run("suites", || counts.run(&mut steady));
        if let Some(verify) = verify {
            stages.run("rest of verify", || verify.finish());
        }
        stages.run("suites with sessions of one second", || {
            counts.run(&mut sensitive)
        });
    } else {
        let mut all = harness(None)?;
        stages.run("suites", || counts.run(&mut all));
    }
    // a failure outside of the suites has no case that would count it
    counts.failed = counts.failed.max(stages.failed_count());
    counts.skipped += selection.skipped.len();
    let done = stages.finish();
    selection.print_skipped();
    println!("{counts}");
    done
}

impl Options<'_> {
    fn parse(arguments: &[String]) -> Done<Options<'_>> {
        let mut options = Options {
            only: Vec::new(),
            pace: Pace::Quick,
            beside: None,
            with_verify: false,
            with_run: true,
        };
        let mut words = arguments.iter().map(String::as_str);
        while let Some(word) = words.next() {
            let mut value = || words.next().ok_or_else(|| format!("{word} needs a value"));
            match word {
                "--only" => options.only.push(value()?),
                "--beside" => options.beside = Some(value()?),
                "--quick" => options.pace = Pace::Quick,
                "--thorough" => options.pace = Pace::Thorough,
                "--long" => options.pace = Pace::Long,
                "--verify" => options.with_verify = true,
                "--no-run" => options.with_run = false,
                other => return Err(format!("{other}: no such option")),
            }
        }
        if options.with_verify && !options.only.is_empty() {
            return Err("--verify and --only exclude each other".to_owned());
        }
        Ok(options)
    }
}

fn verify() -> Command {
    let mut verify = shell::program(build::xtask());
    verify.arg("verify");
    verify
}
