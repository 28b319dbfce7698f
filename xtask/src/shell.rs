//! Runs other programs, and finds the project's folders.

use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};

/// Result of a command. The error is a sentence for the user.
pub type Done<T = ()> = Result<T, String>;

/// Root of the repository: the parent of this crate's folder. `cargo run` names that folder, also if it has moved since the build.
pub fn root() -> PathBuf {
    let folder = std::env::var_os("CARGO_MANIFEST_DIR").unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    Path::new(&folder)
        .parent()
        .map_or_else(|| PathBuf::from("."), Path::to_path_buf)
}

/// The cache folder, which git ignores: clients, jars, the data set.
pub fn cache() -> PathBuf {
    root().join(".cache")
}

/// The cargo that started this program, so that a chosen toolchain stays chosen.
///
/// It runs without this crate's `CARGO_` variables. Build scripts depend on them, so each later build by hand would run those scripts again
/// and rebuild the release.
pub fn cargo() -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(root());
    for (name, _) in std::env::vars_os() {
        let of_crate = ["CARGO_PKG_", "CARGO_MANIFEST_"];
        if name
            .to_str()
            .is_some_and(|name| of_crate.iter().any(|prefix| name.starts_with(prefix)))
        {
            command.env_remove(&name);
        }
    }
    command
}

/// A program that runs in the root of the repository.
pub fn program(name: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(name);
    command.current_dir(root());
    command
}

/// A copy of `command` that another program starts, such as `nice`.
pub fn wrapped(wrapper: &[&str], command: &Command) -> Command {
    let mut outer = program(wrapper[0]);
    outer
        .args(&wrapper[1..])
        .arg(command.get_program())
        .args(command.get_args());
    if let Some(folder) = command.get_current_dir() {
        outer.current_dir(folder);
    }
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => outer.env(name, value),
            None => outer.env_remove(name),
        };
    }
    outer
}

/// Fails with every failure of these results, one a line.
pub fn all_of(results: impl IntoIterator<Item = Done>) -> Done {
    let failures: Vec<String> = results.into_iter().filter_map(Done::err).collect();
    if failures.is_empty() {
        return Ok(());
    }
    Err(failures.join("\n"))
}

/// The command as the user would type it, for messages.
pub fn line(command: &Command) -> String {
    let mut words = vec![command.get_program().to_string_lossy().into_owned()];
    words.extend(command.get_args().map(|word| word.to_string_lossy().into_owned()));
    words.join(" ")
}

/// Runs a command with this process's stdout and stderr. The error names the command.
pub fn run(command: &mut Command) -> Done {
    let status = command
        .stdin(Stdio::null())
        .status()
        .map_err(|why| format!("{}: {why}", line(command)))?;
    verdict(command, status)
}

/// Runs a command like [`run`], and shows each line of its stdout to `look`, too.
pub fn run_by_line(command: &mut Command, mut look: impl FnMut(&str)) -> Done {
    let name = line(command);
    let failed = |why: std::io::Error| format!("{name}: {why}");
    let mut running = command
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .map_err(failed)?;
    if let Some(output) = running.stdout.take() {
        for bytes in BufReader::new(output).split(b'\n') {
            let text = String::from_utf8_lossy(&bytes.map_err(failed)?).into_owned();
            let _ = writeln!(std::io::stdout(), "{text}"); // the reader may have closed the pipe
            look(&text);
        }
    }
    verdict(command, running.wait().map_err(failed)?)
}

fn verdict(command: &Command, status: ExitStatus) -> Done {
    if status.success() {
        return Ok(());
    }
    Err(format!("{} ended with {status}", line(command)))
}

/// Runs a command and appends its output, stdout before stderr. The error names the command.
pub fn run_kept(command: &mut Command, said: &mut Vec<u8>) -> Done {
    let done = command
        .stdin(Stdio::null())
        .output()
        .map_err(|why| format!("{}: {why}", line(command)))?;
    said.extend(done.stdout);
    said.extend(done.stderr);
    verdict(command, done.status)
}

/// Runs a command and returns its stdout. The error contains its stderr.
pub fn output(command: &mut Command) -> Done<String> {
    let done = command
        .stdin(Stdio::null())
        .output()
        .map_err(|why| format!("{}: {why}", line(command)))?;
    if done.status.success() {
        return Ok(String::from_utf8_lossy(&done.stdout).into_owned());
    }
    let said = String::from_utf8_lossy(&done.stderr);
    Err(format!(
        "{} ended with {}: {}",
        line(command),
        done.status,
        said.trim()
    ))
}

/// Whether PATH has this program.
pub fn have(name: &str) -> bool {
    let path = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&path).any(|folder| folder.join(name).is_file())
}

/// With `CI=true`, missing programs are installed, and no test may be skipped.
pub fn is_ci() -> bool {
    std::env::var_os("CI").is_some_and(|value| value == "true")
}

/// Announces a step on stderr, because stdout is for the result.
pub fn step(what: &str) {
    eprintln!("== {what}");
}

/// Reads a text file. The error names the file.
pub fn read(path: &Path) -> Done<String> {
    std::fs::read_to_string(path).map_err(|why| format!("{}: {why}", path.display()))
}
