//! The report of a run in `target/compare`: its conditions, and all figures.

use super::case::Disk;
use super::session::Session;
use super::{dirty_limit, kafka, matrix, place, profile};
use crate::shell::{self, Done};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// Describes the programs and the machine. Figures are useless without both.
pub fn machine(session: &Session) -> String {
    let one_line = |program: &str, arguments: &[&str]| {
        let text = shell::output(shell::program(program).args(arguments)).unwrap_or_default();
        text.trim().to_owned()
    };
    let of = |path: &str, key: &str| {
        let text = fs::read_to_string(path).unwrap_or_default();
        let line = text
            .lines()
            .find(|line| line.starts_with(key))
            .unwrap_or_default();
        line.split_once(':')
            .map_or(String::new(), |(_, value)| value.trim().to_owned())
    };
    let cores = std::thread::available_parallelism().map_or(0, usize::from);
    let kib: f64 = of("/proc/meminfo", "MemTotal")
        .trim_end_matches(" kB")
        .parse()
        .unwrap_or(0.0);
    let memory = format!("{:.0} GiB", kib / 1048576.0);
    let kafka = session.jars.as_deref().and_then(kafka::version);
    let kafka = kafka.map_or(String::new(), |version| format!(", Kafka {version}"));
    format!(
        "{}{kafka}; {cores} cores ({}), {memory}, Linux {}; {}.\nLocal disk: {}.\n",
        session.version,
        of("/proc/cpuinfo", "model name"),
        one_line("uname", &["-r"]),
        one_line("date", &["-u", "+%Y-%m-%d"]),
        place::describe(&session.options.data_dir),
    )
}

/// Describes the run.
fn head(session: &Session) -> String {
    let quick = match session.options.scale.is_quick {
        true => " **This is a --quick run: the figures mean nothing.**",
        false => "",
    };
    let mut short_rows: BTreeMap<(Disk, usize), Vec<String>> = BTreeMap::new();
    for (disk, row) in session.options.schedule() {
        let rounds = session.rounds_begun.get(&(disk, row)).copied().unwrap_or(0);
        if rounds < session.options.rounds {
            short_rows
                .entry((disk, rounds))
                .or_default()
                .push(format!("`{}`", row.name()));
        }
    }
    let sentence = |((disk, rounds), names): ((Disk, usize), Vec<String>)| {
        format!(
            "\nOn the {} disk, {} had {rounds} of these rounds.",
            disk.name(),
            names.join(", ")
        )
    };
    let shortened: String = short_rows.into_iter().map(sentence).collect();
    let rounds = match session.options.rounds {
        1 => "one round".to_owned(),
        count => format!("median of {count} rounds"),
    };
    let shards = session.options.shards;
    let dirty = match session.dirty_limits.is_empty() {
        true => "**dirty pages were not limited**".to_owned(),
        false => format!("at most {} MiB of dirty pages", dirty_limit::BYTES >> 20),
    };
    let placement = match session.options.suite.broker_count() {
        1 => format!("broker on core 0 (shards: {shards}), load on core 1"),
        count => format!("{count} brokers (shards: {shards} each) and the load on cores 0 and 1"),
    };
    format!(
        "`{}`: {rounds} in turns; {placement}, loopback TCP; {dirty}.{quick}{shortened}\n{}",
        session.options.line,
        machine(session),
    )
}

/// Saves the figures so far, so that an interrupted run has a result. Returns the text.
pub fn save(session: &Session) -> Done<String> {
    let (folder, entries) = (profile::folder()?, session.entries());
    let table = matrix::table(&entries, session.options.rival());
    let mut text = format!("{}\n{table}", head(session));
    for note in &session.notes {
        text += &format!("\n- failed: {note}\n");
    }
    put(&folder.join("compare.md"), &text)?;
    Ok(text)
}

pub fn put(path: &Path, text: &str) -> Done {
    fs::write(path, text).map_err(|why| format!("{}: {why}", path.display()))
}
