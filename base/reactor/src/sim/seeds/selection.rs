//! The seeds and the bug that the environment's variables select.

use std::io::Write;
use std::ops::Range;

use super::simulation::Simulation;

/// Seeds that once failed, relative to the root of the repository.
const FOUND_SEEDS: &str = "tests/found-seeds.txt";

pub(super) enum Selection {
    /// The first fixed seeds, and the seeds that once failed.
    Short(Vec<u64>),
    /// All fixed seeds, and the seeds that once failed.
    Fixed(Vec<u64>),
    Range(Range<u64>),
    One(u64),
}

impl Selection {
    pub(super) fn of<S: Simulation>() -> Selection {
        let with_found = |count| {
            let own = found_seeds().into_iter().filter(|(name, _)| name == S::NAME);
            (0..count).chain(own.map(|(_, seed)| seed)).collect()
        };
        if std::env::var_os("SEEDS").is_some_and(|seeds| seeds == "all") {
            return Selection::Fixed(with_found(S::SEEDS));
        }
        match (number("SEED"), number("FIRST_SEED"), number("SEEDS")) {
            (Some(seed), ..) => Selection::One(seed),
            (None, None, None) => Selection::Short(with_found(S::SHORT_SEEDS)),
            (None, first, count) => {
                let first = first.unwrap_or(0);
                Selection::Range(first..first.saturating_add(count.unwrap_or(S::SEEDS)))
            }
        }
    }
}

/// The bug that `BUG` names. An unknown name ends the process.
pub fn asked_bug<S: Simulation>() -> Option<S::Bug> {
    let name = std::env::var("BUG").ok()?;
    let bug = S::bugs().into_iter().find(|bug| format!("{bug:?}") == name);
    bug.or_else(|| refuse(&format!("BUG={name}: expected one of {:?}", S::bugs())))
}

/// Simulation and seed of each line of `tests/found-seeds.txt`, in the working directory or above it. The file is read
/// at run time, so that a new line compiles nothing. A missing file or an invalid line ends the process.
pub fn found_seeds() -> Vec<(String, u64)> {
    let here = std::env::current_dir().unwrap_or_default();
    let mut paths = here.ancestors().map(|dir| dir.join(FOUND_SEEDS));
    let text = match paths.find(|path| path.exists()) {
        Some(path) => std::fs::read_to_string(path).map_err(|error| error.to_string()),
        None => Err(format!("not found in {} or above it", here.display())),
    };
    text.and_then(|text| parse_found(&text))
        .unwrap_or_else(|why| refuse(&format!("{FOUND_SEEDS}: {why}")))
}

pub(super) fn parse_found(text: &str) -> Result<Vec<(String, u64)>, String> {
    let mut found = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        let invalid = || format!("line {number}: expected NAME SEED, found \"{line}\"");
        let entry = line.split('#').next().unwrap_or_default();
        match entry.split_whitespace().collect::<Vec<_>>()[..] {
            [] => {}
            [name, seed] => found.push((name.to_owned(), seed.parse().map_err(|_| invalid())?)),
            _ => return Err(invalid()),
        }
    }
    Ok(found)
}

/// The value of a variable. Anything but a number ends the process: other seeds would pass in place of the wanted ones.
pub(super) fn number(name: &str) -> Option<u64> {
    let text = std::env::var_os(name)?;
    let number = text.to_str().and_then(|text| text.parse().ok());
    number.or_else(|| refuse(&format!("{name}={}: expected a number", text.display())))
}

fn refuse(why: &str) -> ! {
    // Not `eprintln!`: the test harness captures that, and the exit would discard it.
    let _ = writeln!(std::io::stderr(), "{why}");
    std::process::exit(2)
}
