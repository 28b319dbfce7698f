//! The version of the program, with the commit that it is built from.
//!
//! A macro and not a build script: after each commit, a build script would compile its whole package again, with the broker's library. The
//! macro affects only the crate that calls it.

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;

use proc_macro::TokenStream;

/// `git archive` replaces the content of this file with the commit (`.gitattributes`).
const ARCHIVED: &str = include_str!("../archived");
const SHOWN_DIGITS: usize = 8;

/// Expands to a text such as `"0.3.0 (1a2b3c4d)"`, or to `"0.3.0"` if the commit is unknown. Changes that are not committed do not show.
/// The calling package must lie at the top of the repository.
#[proc_macro]
pub fn version(_: TokenStream) -> TokenStream {
    let top = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR").unwrap_or_default());
    let commit = git(&top, &["rev-parse", "HEAD"]);
    let text = text(env!("CARGO_PKG_VERSION"), commit.as_deref().unwrap_or(ARCHIVED));
    // Cargo compiles the caller again when an included file changes. Unused constants do not reach the program.
    let included = head_files(&top)
        .into_iter()
        .map(|file| format!("const _: &[u8] = include_bytes!({file:?});"));
    let code = format!("{{ {} {text:?} }}", included.collect::<String>());
    code.parse().expect("a block of constants and a text")
}

fn text(version: &str, commit: &str) -> String {
    match commit.get(..SHOWN_DIGITS) {
        Some(digits) if digits.bytes().all(|digit| digit.is_ascii_hexdigit()) => {
            format!("{version} ({digits})")
        }
        _ => version.to_owned(),
    }
}

/// The files of which one changes when `HEAD` becomes another commit.
fn head_files(top: &Path) -> Vec<String> {
    let branch = git(top, &["symbolic-ref", "HEAD"]);
    let names = ["HEAD", "logs/HEAD", "reftable/tables.list"]
        .into_iter()
        .chain(branch.as_deref());
    let files = names.filter_map(|name| Some(top.join(git(top, &["rev-parse", "--git-path", name])?)));
    files
        .filter(|file| file.is_file())
        .filter_map(|file| file.into_os_string().into_string().ok())
        .collect()
}

/// `None` without git, or if `top` is not the top of a repository: an archive may be unpacked inside another project's repository.
fn git(top: &Path, arguments: &[&str]) -> Option<String> {
    let output = Command::new("git")
        .current_dir(top)
        .arg("--git-dir=.git")
        .args(arguments)
        .output()
        .ok()?;
    let answer = String::from_utf8(output.stdout).ok()?;
    output.status.success().then(|| answer.trim_end().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a program built from a plain copy of the sources prints a placeholder as its commit.
    #[test]
    fn only_a_commit_is_shown() {
        assert_eq!(text("0.3.0", "1a2b3c4d5e6f\n"), "0.3.0 (1a2b3c4d)");
        assert_eq!(text("0.3.0", "$Format:%H$\n"), "0.3.0");
        assert_eq!(text("0.3.0", ""), "0.3.0");
    }

    /// Breaks in production: a distribution's package names a commit of the distribution's own repository.
    #[test]
    fn a_repository_further_up_is_ignored() {
        let below_top = Path::new(env!("CARGO_MANIFEST_DIR"));
        assert_eq!(git(below_top, &["rev-parse", "HEAD"]), None);
        assert_eq!(head_files(below_top), Vec::<String>::new());
    }
}
