//! `ringlog profile`: named clusters with their credentials.

pub mod create;
mod file;
mod folder;

use clap::{Args, Subcommand};
use serde_json::json;

use crate::CliError;
use crate::output::{self, Table};

pub use file::ProfileFile;
pub use folder::in_use;

/// Keep the addresses and credentials of clusters under names.
#[derive(Debug, Args)]
pub struct Profile {
    #[command(subcommand)]
    action: Action,
    /// Print JSON.
    #[arg(long, global = true)]
    json: bool,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Create a profile, in a file that only you can read.
    Create(create::Create),
    /// List profiles, without their secrets.
    List,
    /// Choose the profile for commands that name no cluster.
    Use {
        #[arg(value_name = "NAME", required_unless_present = "none", value_parser = folder::parse_name)]
        name: Option<String>,
        /// Use no profile.
        #[arg(long, conflicts_with = "name")]
        none: bool,
    },
    /// Delete a profile.
    Delete {
        #[arg(value_name = "NAME", value_parser = folder::parse_name)]
        name: String,
    },
}

impl Profile {
    pub fn run(self) -> Result<(), CliError> {
        match self.action {
            Action::Create(action) => action.run(self.json)?,
            Action::List => {
                let table = list()?;
                output::emit(self.json, || table.to_json(), || table.to_string());
                warn_of_variables(in_use()?.as_deref());
            }
            Action::Use { name, .. } => {
                if let Some(name) = &name {
                    ProfileFile::open(name)?;
                }
                folder::set_in_use(name.as_deref())?;
                let text = || match &name {
                    Some(name) => format!("commands that name no cluster use profile {name}"),
                    None => "no profile is in use".to_owned(),
                };
                output::emit(self.json, || json!({"in_use": name}), text);
                warn_of_variables(name.as_deref());
            }
            Action::Delete { name } => {
                folder::delete(&name)?;
                let text = || format!("deleted profile {name}");
                output::emit(self.json, || json!({"deleted": name}), text);
            }
        }
        Ok(())
    }
}

/// The variables beat the profile in use, and an `export` is soon forgotten.
fn warn_of_variables(in_use: Option<&str>) {
    for (name, harmless) in [("RINGLOG_BOOTSTRAP", None), ("RINGLOG_PROFILE", in_use)] {
        let value = std::env::var(name).unwrap_or_default();
        if !value.is_empty() && Some(value.as_str()) != harmless {
            output::warn(&format!(
                "{name}={value} takes precedence over the profile in use; `unset {name}` ends that"
            ));
        }
    }
}

/// A profile that cannot be read gets a warning, and does not hide the others.
fn list() -> Result<Table, CliError> {
    let in_use = in_use()?;
    let mut table = Table::new(["PROFILE", "BOOTSTRAP", "PROTOCOL", "IN USE"]);
    for name in folder::names()? {
        let opened = ProfileFile::open(&name).inspect_err(|error| output::warn(&error.to_string()));
        let file = opened.ok();
        table.row([
            json!(name),
            json!(file.as_ref().and_then(|file| Some(file.bootstrap()?.to_string()))),
            json!(file.as_ref().map(ProfileFile::protocol)),
            json!(in_use.as_ref() == Some(&name)),
        ]);
    }
    Ok(table)
}
