//! `ringlog token list`.

use clap::Args;
use client::DelegationToken;
use serde_json::json;

use crate::CliError;
use crate::output::{Style, Table, View, time};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    /// Only the tokens of this user.
    #[arg(long, value_name = "User:NAME", value_parser = parse_user)]
    owner: Option<String>,
    #[command(flatten)]
    target: Target,
}

impl List {
    pub fn run(self) -> Result<(), CliError> {
        let mut tokens = self.target.run(async |cluster| Ok(cluster.tokens().await?))?;
        if let Some(owner) = &self.owner {
            tokens.retain(|token| token.owner.strip_prefix(USER) == Some(owner));
        }
        View::table(&table(&tokens), self.target.json).print();
        Ok(())
    }
}

const USER: &str = "User:";

/// The name in a principal.
pub fn parse_user(text: &str) -> Result<String, String> {
    let name = text.strip_prefix(USER).filter(|name| !name.is_empty());
    name.map(str::to_owned)
        .ok_or_else(|| "expected User:NAME".to_owned())
}

pub fn table(tokens: &[DelegationToken]) -> Table {
    let mut table = Table::new([
        "TOKEN ID",
        "OWNER",
        "REQUESTER",
        "RENEWERS",
        "ISSUED",
        "EXPIRES",
        "RENEWABLE UNTIL",
    ]);
    for token in tokens {
        table.row([
            json!(token.id),
            json!(token.owner),
            json!(token.requester),
            json!(token.renewers),
            json!(time::format(token.issued_ms)),
            json!(time::format(token.expires_ms)),
            json!(time::format(token.max_ms)),
        ]);
        if token.expires_ms < reactor::wall_ms() {
            table.style("EXPIRES", Style::Bad);
        }
    }
    table
}
