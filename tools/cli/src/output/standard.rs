//! Standard output and standard error. Commands print only through this module.
//!
//! If a result cannot be written, the command fails: otherwise a script that redirects it to a full disk
//! would get a truncated file without an error. Errors of standard error are ignored, because no program
//! depends on it.
//!
//! Clients and brokers choose many of the printed names, so this module escapes control characters.

use std::fmt::Display;
use std::io::{Error, ErrorKind, IsTerminal, Write};
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

use client::{Cause, Status};
use serde_json::json;
use types::printable;

use crate::CliError;

/// The first error of standard output. Nothing is printed after it.
static FAILURE: Mutex<Option<Error>> = Mutex::new(None);

static FAILS_AS_JSON: AtomicBool = AtomicBool::new(false);

/// Prints a line of the result. An error does not stop the command, because its changes to the cluster must
/// not depend on its reader. [`result`] returns the error afterwards.
pub fn line(text: &str) {
    print(&printable::line(text));
}

/// Like [`line()`], for several lines. The caller escapes line feeds in names, as a [`Table`](super::Table) does.
pub fn lines(text: &str) {
    print(&printable::lines(text));
}

/// Like [`line()`], for one line of JSON.
pub fn json(text: &str) {
    print(&printable::json(text));
}

/// Prints a file that a command will read again. Only a terminal gets it with escapes.
pub fn export(text: &str) {
    match std::io::stdout().is_terminal() {
        true => lines(text),
        false => print(text),
    }
}

/// The caller has escaped the text.
pub(super) fn print(text: &str) {
    let mut failure = FAILURE.lock().unwrap_or_else(PoisonError::into_inner);
    if failure.is_none() {
        *failure = write_line(text).err();
    }
}

/// Prints lines for a command that only prints. An error ends the command.
pub fn try_lines(text: &str) -> Result<(), CliError> {
    write_line(&printable::lines(text)).map_err(CliError::Output)
}

/// Like [`try_lines`], for one line of JSON.
pub fn try_json(text: &str) -> Result<(), CliError> {
    write_line(&printable::json(text)).map_err(CliError::Output)
}

fn write_line(text: &str) -> Result<(), Error> {
    let mut out = std::io::stdout().lock();
    writeln!(out, "{text}").and_then(|()| out.flush())
}

/// The first error of standard output, if any. It is returned only once.
pub fn result() -> Result<(), CliError> {
    let mut failure = FAILURE.lock().unwrap_or_else(PoisonError::into_inner);
    failure
        .take()
        .map_or(Ok(()), |error| Err(CliError::Output(error)))
}

/// Prints the error of a command and returns the exit code. A closed pipe (`ringlog ... | head`) is no error:
/// its reader has all that it wants.
pub fn end(error: &CliError) -> ExitCode {
    match error {
        CliError::Output(error) if error.kind() == ErrorKind::BrokenPipe => ExitCode::SUCCESS,
        // The verdict has been printed.
        CliError::Unhealthy(Status::Unavailable) => ExitCode::from(4),
        CliError::Unhealthy(_) | CliError::Incompatible => ExitCode::from(3),
        error => fail(error, error.cause()),
    }
}

/// Prints an error as one line, and returns the exit code of a failure.
pub fn fail(error: &dyn Display, cause: Cause) -> ExitCode {
    let message = match cause.advice {
        Some(advice) => format!("{error}; {advice}"),
        None => error.to_string(),
    };
    if FAILS_AS_JSON.load(Ordering::Relaxed) {
        let line = json!({"error": {"code": cause.name, "message": message}}).to_string();
        let _ = writeln!(std::io::stderr(), "{}", printable::json(&line));
    } else {
        note(&format!("ringlog: {message}"));
    }
    ExitCode::FAILURE
}

/// Lets [`fail`] print JSON.
pub fn fail_as_json() {
    FAILS_AS_JSON.store(true, Ordering::Relaxed);
}

/// Prints a line to standard error.
pub fn note(text: &str) {
    let _ = writeln!(std::io::stderr(), "{}", printable::line(text));
}

/// Prints a warning to standard error. The command goes on.
pub fn warn(text: &str) {
    note(&format!("ringlog: warning: {text}"));
}

/// Replaces the last line on the terminal. An empty text clears it.
pub fn status(text: &str) {
    let text = printable::lines(text);
    let mut terminal = std::io::stderr();
    let _ = write!(terminal, "\r\x1b[K{text}").and_then(|()| terminal.flush());
}
