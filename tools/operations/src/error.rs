//! The error of a failed operation, as one line of text.

use client::{AskError, Cause};

use crate::schema::RegistryError;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{0}")]
    Ask(#[from] AskError),
    #[error("{0}")]
    Usage(String),
    #[error("nothing was changed")]
    Declined,
    /// The answer to a confirmation could not be read.
    #[error("cannot read standard input: {0}")]
    Confirmation(std::io::Error),
    #[error("{0}")]
    Registry(RegistryError),
    /// The registry has answered with a schema that cannot be used.
    #[error("{0}")]
    Schema(String),
    /// A link or its topics are in a state that only an operator can change.
    #[error("{0}")]
    Mirror(String),
    #[error("{failed} of {total} partitions failed; the first is {first}")]
    Partitions {
        failed: usize,
        total: usize,
        first: Box<AskError>,
    },
    /// A change of several things has failed after some of them. `done` names those.
    #[error("{cause}; before that, {done}")]
    Partly { done: String, cause: Box<AskError> },
}

impl Error {
    /// A failure after these steps, of which there may be none.
    pub(crate) fn after(done: &[String], cause: AskError) -> Error {
        match done.is_empty() {
            true => cause.into(),
            false => Error::Partly {
                done: format!("it {}", done.join(", and ")),
                cause: cause.into(),
            },
        }
    }

    /// The names are listed in docs/reference/commands.md.
    pub fn cause(&self) -> Cause {
        Cause::named(match self {
            Error::Ask(AskError::NoRegistry(_)) => "NO_SCHEMA_REGISTRY",
            Error::Ask(error) => return error.cause(),
            Error::Partitions { first, .. } => return first.cause(),
            Error::Partly { cause, .. } => return cause.cause(),
            Error::Usage(_) => "USAGE",
            Error::Declined => "DECLINED",
            Error::Confirmation(_) => "CANNOT_READ",
            Error::Registry(error) => error.name(),
            Error::Schema(_) => "INVALID_SCHEMA",
            Error::Mirror(_) => "CANNOT_MIRROR",
        })
    }
}
