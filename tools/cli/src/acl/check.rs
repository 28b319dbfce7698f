//! `ringlog acl check`: may this user do that, and by which entry?

use std::net::IpAddr;

use clap::Args;
use operations::acl::{Checked, parse_operation, parse_principal, table};
use types::{AclOperation, Principal};

use super::resources::Resources;
use crate::CliError;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Check {
    /// The principal to check, such as User:alice.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_principal)]
    principal: Principal,
    /// An operation, such as read or describe-configs.
    #[arg(long, value_parser = parse_operation)]
    operation: AclOperation,
    #[command(flatten)]
    resources: Resources,
    /// The address of the client (default: one that no entry names).
    #[arg(long, value_name = "ADDRESS")]
    host: Option<IpAddr>,
    #[command(flatten)]
    target: Target,
}

request!(Check as flags => acl::Check { principal, operation, resources: flags.resources.all(), host });
impl Check {
    pub fn run(self) -> Result<(), CliError> {
        self.target.show(&self.request(), text)
    }
}

fn text(checked: &Checked) -> String {
    let verdict = if checked.is_allowed { "allowed" } else { "denied" };
    let mut text = format!("{verdict}: {}", checked.explanation);
    if !checked.deciding.is_empty() {
        text += &format!("\n\n{}", table(&checked.deciding));
    }
    if !checked.of_other_hosts.is_empty() {
        text += &format!(
            "\n\nthese entries apply to clients at other addresses (see --host):\n{}",
            table(&checked.of_other_hosts)
        );
    }
    text
}
