//! `ringlog user list`.

use clap::Args;
use client::{AskError, Cluster, refused, retry, text};
use kafka_protocol::messages::DescribeUserScramCredentialsRequest;
use kafka_protocol::messages::describe_user_scram_credentials_request::UserName;
use kafka_protocol::messages::describe_user_scram_credentials_response::CredentialInfo;
use serde_json::json;
use types::{SaslMechanism, ScramHash};

use crate::CliError;
use crate::output::{self, Table};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    target: Target,
}

impl List {
    pub fn run(self) -> Result<(), CliError> {
        let table = self.target.run(async |cluster| Ok(table(&cluster).await?))?;
        output::emit(self.target.json, || table.to_json(), || table.to_string());
        Ok(())
    }
}

/// One row for each user and mechanism.
pub async fn table(cluster: &Cluster) -> Result<Table, AskError> {
    let mut table = Table::new(["USER", "MECHANISM", "ITERATIONS"]);
    for (user, credentials) in &credentials(cluster, None).await? {
        for credential in credentials {
            let hash = ScramHash::from_code(credential.mechanism);
            let mechanism = hash.map(|hash| SaslMechanism::Scram(hash).name());
            table.row([json!(user), json!(mechanism), json!(credential.iterations)]);
        }
    }
    Ok(table)
}

/// The credentials of one user, or of all.
pub async fn credentials(
    cluster: &Cluster,
    user: Option<&str>,
) -> Result<Vec<(String, Vec<CredentialInfo>)>, AskError> {
    let users = user.map(|user| vec![UserName::default().with_name(text(user))]);
    let request = DescribeUserScramCredentialsRequest::default().with_users(users);
    retry(cluster.timeout(), async || {
        let answer = cluster.ask_any(&request).await?;
        refused("users", answer.error_code, answer.error_message.as_ref())?;
        let results = answer.results.into_iter().map(|result| {
            refused(
                format!("user {}", &*result.user),
                result.error_code,
                result.error_message.as_ref(),
            )?;
            Ok((result.user.to_string(), result.credential_infos))
        });
        results.collect()
    })
    .await
}
