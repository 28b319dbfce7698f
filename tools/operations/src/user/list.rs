//! `ringlog user list`.

use client::{AskError, Cluster};
use kafka_protocol::messages::describe_user_scram_credentials_response::CredentialInfo;
use serde_json::json;
use types::{SaslMechanism, ScramHash};

use crate::{Answer, Error, Table, request};

request! { pub struct List: "user list" -> Vec<User> {} }

pub struct User {
    pub name: String,
    pub(super) credentials: Vec<CredentialInfo>,
}

impl List {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<Vec<User>>, Error> {
        let users = credentials(cluster, None).await?;
        Ok(Answer::new(table(&users).to_json(), users))
    }
}

impl User {
    /// The hashes of the user's mechanisms, without those that only newer brokers know.
    pub fn hashes(&self) -> impl Iterator<Item = ScramHash> {
        self.credentials
            .iter()
            .filter_map(|credential| ScramHash::from_code(credential.mechanism))
    }

    /// The highest number of iterations among the user's mechanisms.
    pub fn iterations(&self) -> Option<u32> {
        self.credentials
            .iter()
            .filter_map(|credential| credential.iterations.try_into().ok())
            .max()
    }
}

/// One row for each user and mechanism.
pub fn table(users: &[User]) -> Table {
    let mut table = Table::new(["USER", "MECHANISM", "ITERATIONS"]);
    for user in users {
        for credential in &user.credentials {
            let hash = ScramHash::from_code(credential.mechanism);
            let mechanism = hash.map(|hash| SaslMechanism::Scram(hash).name());
            table.row([json!(user.name), json!(mechanism), json!(credential.iterations)]);
        }
    }
    table
}

/// The credentials of one user, or of all.
pub async fn credentials(cluster: &Cluster, user: Option<&str>) -> Result<Vec<User>, AskError> {
    let users = cluster.scram_users(user).await?.into_iter();
    Ok(users
        .map(|(name, credentials)| User { name, credentials })
        .collect())
}
