//! The error of a failed command, as one line of text.

use std::path::PathBuf;

use client::{AskError, Cause};
use operations::number::counted;

#[derive(Debug, thiserror::Error)]
pub enum CliError {
    #[error("cannot read {path}: {source}")]
    File { path: PathBuf, source: std::io::Error },
    #[error("cannot write {path}: {source}")]
    Write { path: PathBuf, source: std::io::Error },
    #[error("cannot start the reactor: {0}")]
    Reactor(std::io::Error),
    #[error("cannot connect: {0}")]
    Connection(std::io::Error),
    #[error("{0}")]
    Ask(#[from] AskError),
    #[error("{0}")]
    Security(#[from] client::SecurityError),
    #[error("cannot build a batch: {0}")]
    Build(#[from] engine::batch::BuildError),
    #[error("cannot read standard input: {0}")]
    Input(std::io::Error),
    #[error("cannot write to standard output: {0}")]
    Output(std::io::Error),
    #[error(
        "group {group}: its coordinator did not commit the last offsets in time; the next member may print some records again"
    )]
    Uncommitted { group: String },
    #[error("the broker at {address} {reason}")]
    Probe { address: String, reason: String },
    #[error("{0}")]
    Usage(String),
    #[error("other users can read the secret in {}: run `chmod 600` on it", .path.display())]
    Exposed { path: PathBuf },
    /// The topics of a copy are in a state in which it could lose or double records.
    #[error("{0}")]
    Copy(String),
    /// The bucket or the cluster is in a state that does not allow a restore.
    #[error("{0}")]
    Restore(String),
    /// The brokers are not prepared for a move of the metadata.
    #[error("{0}")]
    Store(String),
    /// The bucket cannot be reached or read.
    #[error("{0}")]
    Bucket(String),
    #[error("{0}")]
    Operation(operations::Error),
    /// The verdict of `schema check` or `schema verify`.
    #[error("the schema is not compatible")]
    Incompatible,
    /// The command's time is over, and the brokers continue the work.
    #[error("{0}")]
    Unfinished(String),
    /// Somebody else has cancelled the work that the command has waited for.
    #[error("{0}")]
    Cancelled(String),
    #[error("interrupted")]
    Interrupted,
    /// A failure with its circumstances. The text includes that of the cause.
    #[error("{text}")]
    Explained { text: String, cause: Box<CliError> },
    /// Each failure has been printed already.
    #[error("{failed} of {total} {what} failed")]
    Some {
        failed: usize,
        total: usize,
        what: &'static str,
    },
    #[error("the cluster is {}", .0.name())]
    Unhealthy(client::Status),
    #[error("the cluster did not answer before the end of --wait")]
    NoVerdict,
    #[error("{} in {}", counted(*findings, "problem"), counted(*files, "file"))]
    Damaged { findings: usize, files: usize },
}

impl CliError {
    /// The parser's first paragraph is the error. The rest is help for people.
    pub fn of_parser(error: &clap::Error) -> CliError {
        let text = error.to_string();
        let first = text.split("\n\n").next().unwrap_or_default();
        let words: Vec<&str> = first.trim_start_matches("error: ").split_whitespace().collect();
        CliError::Usage(words.join(" "))
    }

    /// The names are listed in docs/reference/commands.md.
    pub fn cause(&self) -> Cause {
        Cause::named(match self {
            CliError::Ask(AskError::NoRegistry(_)) => "NO_SCHEMA_REGISTRY",
            CliError::Ask(error) => return error.cause(),
            CliError::Explained { cause, .. } => return cause.cause(),
            CliError::File { .. } | CliError::Input(_) | CliError::Bucket(_) => "CANNOT_READ",
            CliError::Write { .. } | CliError::Output(_) => "CANNOT_WRITE",
            CliError::Connection(_) | CliError::NoVerdict => "UNREACHABLE",
            CliError::Security(_) | CliError::Exposed { .. } => "BAD_PROFILE",
            CliError::Usage(_) => "USAGE",
            CliError::Copy(_) => "CANNOT_COPY",
            CliError::Restore(_) => "CANNOT_RESTORE",
            CliError::Store(_) => "CANNOT_MOVE",
            CliError::Operation(error) => return error.cause(),
            CliError::Unfinished(_) => "UNFINISHED",
            CliError::Cancelled(_) => "CANCELLED",
            CliError::Interrupted => "INTERRUPTED",
            CliError::Some { .. } => "SOME_FAILED",
            CliError::Damaged { .. } => "DAMAGED",
            _ => "FAILED",
        })
    }
}

impl From<operations::Error> for CliError {
    fn from(error: operations::Error) -> CliError {
        match error {
            // `--watch` and `--wait` look for errors that are worth a retry.
            operations::Error::Ask(error) => CliError::Ask(error),
            error => CliError::Operation(error),
        }
    }
}
