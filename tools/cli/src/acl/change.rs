//! `ringlog acl add` and `remove`.

use clap::Args;
use operations::acl::table;

use super::rights::Rights;
use crate::CliError;
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Add {
    #[command(flatten)]
    rights: Rights,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Remove {
    #[command(flatten)]
    rights: Rights,
    /// Remove all entries of the named resources, whoever they are for.
    #[arg(long, conflicts_with_all = ["allow_principal", "deny_principal", "operation", "producer", "consumer"])]
    all: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Add as flags => acl::Add { rights: flags.rights.request() });
request!(Remove as flags => acl::Remove { rights: flags.rights.request(), all });
impl Add {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        // Wrong flags are reported without a connection.
        request.entries()?;
        self.target.show(&request, |added| added.table.to_string())
    }
}

impl Remove {
    pub fn run(self) -> Result<(), CliError> {
        let request = self.request();
        request.filters()?;
        self.target.print(
            self.target.change(&request, &self.confirm)?,
            |entries| match entries.is_empty() {
                true => "nothing was removed: no entry has exactly these values".to_owned(),
                false => format!("removed:\n{}", table(entries)),
            },
        );
        Ok(())
    }
}
