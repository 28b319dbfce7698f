//! The project's own commands: `cargo xtask COMMAND`. Each command has a file.

mod arrows;
mod background;
mod build;
mod cloud_disk;
mod cluster;
mod compare;
mod dataset;
mod documents;
mod figures;
mod fix;
mod fuzz;
mod install;
mod installation;
mod layers;
mod package;
mod ports;
mod powercut;
mod python;
mod shell;
mod soak;
mod stages;
mod suites;
mod test;
mod unread_settings;
mod verify;

use std::process::ExitCode;

const USAGE: &str = "\
usage: cargo xtask COMMAND

  test [--only NAME]...                      run the suites with third-party clients, which `cargo test` leaves out (`test help`)
  soak MINUTES                               search for faults with new seeds, libFuzzer and the release build (`soak help`)
  verify                                     check the sources as CI does; writes nothing
  fix                                        format, apply clippy's suggestions, generate documents
  package [KIND]...                          build the Debian package, the tarball and the container image (`package help`)
  fuzz-smoke [SECONDS]                       run each fuzz target under libFuzzer for a short time (default 15 s)
  compare [SET] [ROW]... [--quick]           measure ringlog and Apache Kafka (`compare help`)
  cluster [ROW]... [--quick]                 measure three brokers and three-node Kafka (`cluster help`)
  console screenshots [FOLDER]               take the manual's pictures of the console (`console help`)
  tiered [ROW]...                            measure tiered storage: replay, compressed, folder, idle, outage, hot
  registry [ROW]...                          measure the schema registry: reads, load, check
  mirror [ROW]...                            measure mirrors, also against MirrorMaker 2: copy, distant, lag, cutover, idle
  balance [ROW]...                           measure the balancer: growth, healing, rate, latency, many
  powercut [--rounds N]                      cut the power of a real ext4 under load: no acknowledged record may be lost
  dataset                                    write Debian's package indexes into one file in .cache/dataset/
";

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let Some((command, rest)) = arguments.split_first() else {
        eprint!("{USAGE}");
        return ExitCode::from(2);
    };
    let done = match command.as_str() {
        "test" => test::run(rest),
        "soak" => soak::run(rest),
        "verify" => verify::run(),
        "fix" => fix::run(),
        "package" => package::run(rest),
        "fuzz-smoke" => fuzz::smoke(rest),
        "compare" => compare::run(rest),
        cloud_disk::SERVE => cloud_disk::serve(rest),
        "cluster" => cluster::run(rest),
        "console" => figures::console(rest),
        "tiered" => figures::tiered(rest),
        "registry" => figures::registry(rest),
        "mirror" => figures::mirror(rest),
        "balance" => figures::balance(rest),
        "powercut" => powercut::run(rest),
        "dataset" => dataset::run().map(|_| ()),
        "help" | "--help" | "-h" => {
            print!("{USAGE}");
            Ok(())
        }
        other => Err(format!("no such command: {other}\n\n{USAGE}")),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("xtask {command}: {why}");
            ExitCode::FAILURE
        }
    }
}
