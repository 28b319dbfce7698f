//! Paths and hosts that work on one machine only. No file of the repository may name them.

use super::Finding;
use std::path::Path;

/// Paths that exist on one machine only, and package registries, because each machine reaches them in its own way. The halves keep this
/// file itself from matching.
const FORBIDDEN: [(&str, &str); 10] = [
    ("/wo", "rk/"),
    ("/ro", "ot/"),
    ("/ho", "me/"),
    ("/Us", "ers/"),
    ("crates", ".io/"),
    ("static.crates", ".io"),
    ("registry.npmjs", ".org"),
    ("pypi", ".org"),
    ("repo.maven.apache", ".org"),
    ("proxy.golang", ".org"),
];

pub fn named(file: &Path, text: &str) -> Vec<Finding> {
    if is_lock_file(file) {
        return Vec::new();
    }
    let words = FORBIDDEN.map(|(first, second)| format!("{first}{second}"));
    (1..)
        .zip(text.lines())
        .flat_map(|(number, line)| {
            let found = words.iter().filter(move |word| line.contains(word.as_str()));
            found.map(move |word| (number, format!("names {word}")))
        })
        .collect()
}

/// Lock files contain the registry's address because cargo writes it.
fn is_lock_file(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension == "lock")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_of_one_machine_are_found() {
        let path = format!("{}{}", "/wo", "rk/");
        let text = format!("fine\nlies in {path}x");
        assert_eq!(named(Path::new("a.rs"), &text), [(2, format!("names {path}"))]);
        assert_eq!(named(Path::new("Cargo.lock"), &text), []);
    }
}
