//! `ringlog user create` and `delete`.

use std::path::PathBuf;

use clap::Args;
use net::sasl::{ITERATIONS_MAX, ITERATIONS_MIN};
use operations::Input;
use types::printable;

use super::{Mechanism, password};
use crate::CliError;
use crate::confirm::Confirm;
use crate::request::{request, unless};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Create {
    #[arg(value_name = "USER")]
    user: String,
    /// The file with the password, in its first line [default: standard input; a terminal asks for it and does not show it].
    #[arg(long, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// The mechanisms with which the user can authenticate [default: all]. An existing user also keeps its own, with the new password.
    #[arg(
        long = "mechanism",
        value_name = "NAME",
        value_delimiter = ',',
        ignore_case = true
    )]
    mechanisms: Vec<Mechanism>,
    /// More iterations make it harder to guess the password from a stolen copy of the metadata.
    #[arg(long, default_value_t = ITERATIONS_MIN, value_parser = clap::value_parser!(u32).range(i64::from(ITERATIONS_MIN)..=i64::from(ITERATIONS_MAX)))]
    iterations: u32,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Delete {
    #[arg(value_name = "USER", required = true)]
    users: Vec<String>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Create as flags => user::Create {
    user,
    mechanisms: flags.mechanisms.iter().map(|mechanism| mechanism.hash()).collect(),
    iterations: unless(flags.iterations, ITERATIONS_MIN),
    password: Input::default(),
});
request!(Delete => user::Delete { users });

impl Create {
    pub fn run(self) -> Result<(), CliError> {
        let mut request = self.request();
        request.password = Input(password::read(self.password_file.as_deref(), &self.user)?);
        let user = printable::name(&self.user);
        let answer = self.target.change(&request, &self.confirm)?;
        self.target.print(answer, |replaced| match replaced {
            true => format!("replaced the password of {user}: the old one is no longer valid"),
            false => format!("{user} can log in"),
        });
        Ok(())
    }
}

impl Delete {
    pub fn run(self) -> Result<(), CliError> {
        self.target
            .print(self.target.change(&self.request(), &self.confirm)?, |()| {
                String::new()
            });
        Ok(())
    }
}
