//! `ringlog user list`.

use clap::Args;
use operations::user::table;

use crate::CliError;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    target: Target,
}

request!(List as _flags => user::List {});

impl List {
    pub fn run(self) -> Result<(), CliError> {
        self.target
            .show(&self.request(), |users| table(users).to_string())
    }
}
