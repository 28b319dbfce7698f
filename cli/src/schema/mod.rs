//! `ringlog schema`: one file per action. [`Decoder`] and [`Encoder`] convert records by the registry's schemas.

mod candidate;
mod catalog;
mod check;
mod compatibility;
mod decoder;
mod delete;
mod diff;
mod encoder;
mod entry;
mod file;
mod layout;
mod list;
mod register;
mod registry;
mod show;

use clap::{Args, Subcommand};
use client::Cluster;
use serde_json::Value;

pub use self::compatibility::COMPATIBILITY_LEVELS;
pub use self::decoder::{Decoded, DecodedRecord, Decoder, Parts};
pub use self::encoder::{Encoder, SchemaChoice};
pub use self::layout::schema_lines;
pub use self::registry::{Registry, RegistryError};
use crate::CliError;
use crate::invocation::{Answer, Input, needs_terminal};

/// List, show, register, check and delete the schemas of the cluster's schema registry.
#[derive(Debug, Args)]
pub struct Schema {
    #[command(subcommand)]
    action: Action,
    #[arg(skip)]
    text: Input,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// List subjects with their latest versions.
    List(list::List),
    /// Show a version of a subject, or the schema of an id.
    Show(show::Show),
    /// Show the lines in which two versions of a subject differ.
    Diff(diff::Diff),
    /// Register a schema as the next version of a subject, unless the subject has it already.
    Register(register::Register),
    /// Check whether a subject would accept a schema. The exit code is 3 if it would not.
    Check(check::Check),
    /// Delete a subject, or one of its versions.
    Delete(delete::Delete),
    /// Show or change the compatibility level of a subject, or the default of all subjects.
    Compatibility(compatibility::Compatibility),
}

impl Schema {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::List(action) => action.run(),
            Action::Show(action) => action.run(),
            Action::Diff(action) => action.run(),
            Action::Register(action) => action.run(),
            Action::Check(action) => action.run(),
            Action::Delete(action) => action.run(),
            Action::Compatibility(action) => action.run(),
        }
    }

    pub(crate) fn given(self, text: &Input) -> Schema {
        let text = text.clone();
        Schema { text, ..self }
    }
}

impl Answer for Schema {
    async fn answer(self, cluster: &Cluster) -> Result<Value, CliError> {
        let registry = Registry(cluster);
        let text = self.text.0.as_deref().ok_or_else(needs_terminal);
        match self.action {
            Action::List(action) => Ok(action.ask(registry).await?.to_json()),
            Action::Show(action) => action.ask(registry).await,
            Action::Diff(action) => action.ask(registry).await,
            Action::Register(action) => action.ask(registry, text?).await,
            Action::Check(action) => action.ask(registry, text?).await,
            Action::Delete(action) => action.ask(registry).await,
            Action::Compatibility(action) => action.ask(registry).await,
        }
    }
}
