//! The clients that have a quota.

use clap::Args;
use operations::quota::{CLIENT_ID, Entity, IP, USER};
use types::LeanCollect;

use crate::CliError;

/// A user, a client id, a client id of a user, or an address.
#[derive(Debug, Args)]
pub struct EntityArgs {
    #[arg(long, value_name = "NAME", conflicts_with = "default_user")]
    user: Option<String>,
    /// Each user without a quota of its own.
    #[arg(long)]
    default_user: bool,
    #[arg(long, value_name = "ID", conflicts_with = "default_client_id")]
    client_id: Option<String>,
    /// Each client id without a quota of its own.
    #[arg(long)]
    default_client_id: bool,
    /// An address or a host name. Its only quota is `connection_creation_rate`.
    #[arg(long, value_name = "ADDRESS", conflicts_with_all = ["default_ip", "user", "default_user", "client_id", "default_client_id"])]
    ip: Option<String>,
    /// Each address without a quota of its own.
    #[arg(long, conflicts_with_all = ["user", "default_user", "client_id", "default_client_id"])]
    default_ip: bool,
}

impl EntityArgs {
    /// Without any flag the entity is empty.
    pub fn entity(&self) -> Entity {
        let parts = [
            (USER, &self.user, self.default_user),
            (CLIENT_ID, &self.client_id, self.default_client_id),
            (IP, &self.ip, self.default_ip),
        ];
        let named = parts
            .into_iter()
            .filter(|(_, name, is_default)| name.is_some() || *is_default);
        Entity(
            named
                .map(|(kind, name, _)| (kind.to_owned(), name.clone()))
                .lean_collect(),
        )
    }

    /// A change needs an entity. Only a list is about all of them.
    pub fn require(&self) -> Result<(), CliError> {
        let advice = "name the clients with --user, --client-id or --ip, or choose all that have no quota of their own with \
                      --default-user, --default-client-id or --default-ip";
        match self.entity().0.is_empty() {
            true => Err(CliError::Usage(advice.to_owned())),
            false => Ok(()),
        }
    }
}
