//! `ringlog token create`.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use client::{Cluster, DelegationToken};
use operations::duration::parse_interval;
use types::{SaslMechanism, ScramHash};

use super::list::{parse_user, table};
use crate::CliError;
use crate::output::{self, View};
use crate::profile::create::{property, sasl_properties};
use crate::target::Target;
use crate::user::Mechanism;

#[derive(Debug, Args)]
pub struct Create {
    /// A new file for the credentials, which only its owner can read. Kafka's clients and --profile take it.
    #[arg(long, short = 'o', value_name = "FILE")]
    output: PathBuf,
    /// The user for whom the token acts. By default the one who creates it.
    #[arg(long, value_name = "User:NAME", value_parser = parse_user)]
    owner: Option<String>,
    /// A further user who may renew and expire the token. May be repeated.
    #[arg(long = "renewer", value_name = "User:NAME", value_parser = parse_user)]
    renewers: Vec<String>,
    /// The time after which no renewal helps, like 12h or 3d. By default and at most delegation.token.max.lifetime.ms.
    #[arg(long, value_name = "DURATION", value_parser = parse_interval)]
    max_lifetime: Option<Duration>,
    /// The mechanism that the file names. By default this command's own if that is SCRAM, else one that the listener enables,
    /// else SCRAM-SHA-512.
    #[arg(long, ignore_case = true)]
    mechanism: Option<Mechanism>,
    #[command(flatten)]
    target: Target,
}

impl Create {
    pub fn run(self) -> Result<(), CliError> {
        let token = self.target.run(async |cluster| {
            let hash = match self.mechanism {
                Some(mechanism) => mechanism.hash(),
                None => cluster.token_hash().await.unwrap_or(ScramHash::Sha512),
            };
            // The file comes first: a token that cannot be stored should not exist.
            let file = OpenOptions::new()
                .write(true)
                .create_new(true)
                .mode(0o600)
                .open(&self.output);
            let file = file.map_err(|source| self.cannot_write(source))?;
            let created = async {
                let token = cluster
                    .create_token(self.owner.as_deref(), &self.renewers, self.max_lifetime)
                    .await?;
                if let Err(source) = Self::write(file, &token, hash, &cluster) {
                    if let Err(error) = cluster.expire_token(&token, None).await {
                        output::warn(&format!("the new token stays valid: {error}"));
                    }
                    return Err(self.cannot_write(source));
                }
                Ok(token)
            };
            // An empty file would be in the way of the next try.
            created
                .await
                .inspect_err(|_| drop(std::fs::remove_file(&self.output)))
        })?;
        let table = table(&[token]);
        match self.target.json {
            true => View::json(&table.to_json()[0]).print(),
            false => View::table(&table, false).print(),
        }
        Ok(())
    }

    fn write(mut file: File, token: &DelegationToken, hash: ScramHash, cluster: &Cluster) -> io::Result<()> {
        let protocol = if cluster.security().has_tls() {
            "SASL_SSL"
        } else {
            "SASL_PLAINTEXT"
        };
        let mechanism = SaslMechanism::Scram(hash).name();
        let properties = property("bootstrap.servers", cluster.bootstrap())
            + &property("security.protocol", protocol)
            + &sasl_properties(mechanism, " tokenauth=\"true\"", &token.id, &token.password());
        file.write_all(properties.as_bytes())?;
        file.sync_all()
    }

    fn cannot_write(&self, source: io::Error) -> CliError {
        let path = self.output.clone();
        CliError::Write { path, source }
    }
}
