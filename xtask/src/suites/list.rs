//! Reads `tests/suites.txt`, which explains its columns.

use crate::shell::Done;

const LIST: &str = include_str!("../../../tests/suites.txt");

#[derive(Debug, PartialEq)]
pub struct Suite {
    pub name: &'static str,
    pub group: Group,
    pub needs: Vec<&'static str>,
    /// The further needs of the cases that only `--thorough` runs.
    pub thorough_needs: Vec<&'static str>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Group {
    Steady,
    /// Suites whose clusters have sessions of one second. No compiler may run beside them.
    Sensitive,
    /// Suites that run only by their whole names.
    Soak,
}

impl Suite {
    pub fn all() -> impl Iterator<Item = Suite> {
        LIST.lines().filter_map(Suite::parse)
    }

    /// The suites whose names contain one of the words. Without a word, they are those of the gate.
    pub fn named(words: &[&str]) -> Done<Vec<Suite>> {
        let is_unknown = |word: &&&str| !Suite::all().any(|suite| suite.matches(word));
        if let Some(word) = words.iter().find(is_unknown) {
            let names: Vec<&str> = Suite::all().map(|suite| suite.name).collect();
            return Err(format!(
                "no suite is called {word}; there are: {}",
                names.join(", ")
            ));
        }
        let words = if words.is_empty() { &[""] } else { words };
        Ok(Suite::all()
            .filter(|suite| words.iter().any(|word| suite.matches(word)))
            .collect())
    }

    fn matches(&self, word: &str) -> bool {
        self.name == word || (self.group != Group::Soak && self.name.contains(word))
    }

    fn parse(line: &'static str) -> Option<Suite> {
        let mut words = line.split('#').next()?.split_whitespace();
        let name = words.next()?;
        let group = match words.next() {
            Some("steady") => Group::Steady,
            Some("sensitive") => Group::Sensitive,
            Some("soak") => Group::Soak,
            _ => panic!("tests/suites.txt: expected steady, sensitive or soak after {name}"),
        };
        Some(Suite {
            name,
            group,
            needs: words.by_ref().take_while(|word| *word != "+").collect(),
            thorough_needs: words.collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A misspelled name must not give a run that passes without that suite.
    #[test]
    fn words_select_suites_or_are_refused() {
        let names = |words| {
            Suite::named(words).map(|suites| suites.iter().map(|suite| suite.name).collect::<Vec<_>>())
        };
        assert_eq!(names(&["kcat", "story"]), Ok(vec!["clients/kcat", "story"]));
        assert!(names(&["kcat", "kcta"]).is_err());
        let gate = names(&[]).expect("all");
        assert!(gate.contains(&"cluster") && !gate.contains(&"story"));
    }
}
