//! The arguments of a simulation that is a program of its own. `cargo test` passes it the same ones as every other test program.

/// Options of Rust's test harness that take the next word as their value.
const WITH_VALUE: [&str; 5] = ["--color", "--format", "--logfile", "--skip", "--test-threads"];

/// The tests that the command line asks for.
#[derive(Debug, PartialEq)]
pub enum Asked {
    All,
    Named(String),
    /// The command only lists tests, or runs the ignored ones.
    Nothing,
}

pub fn asked() -> Asked {
    parse(std::env::args().skip(1))
}

fn parse(mut words: impl Iterator<Item = String>) -> Asked {
    let mut name = None;
    while let Some(word) = words.next() {
        match word.as_str() {
            "--list" | "--ignored" | "--help" => return Asked::Nothing,
            option if WITH_VALUE.contains(&option) => drop(words.next()),
            option if option.starts_with('-') => {}
            _ => name = name.or(Some(word)),
        }
    }
    name.map_or(Asked::All, Asked::Named)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: `cargo test -- --test-threads 1` would look for a scenario called 1, and run
    /// none.
    #[test]
    fn the_value_of_an_option_is_no_name() {
        let asked = |line: &str| parse(line.split(' ').map(str::to_owned));
        assert_eq!(asked("--quiet --test-threads 1"), Asked::All);
        assert_eq!(
            asked("--skip a shares --nocapture"),
            Asked::Named("shares".to_owned())
        );
        assert_eq!(asked("shares --list"), Asked::Nothing);
    }
}
