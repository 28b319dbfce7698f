//! The user that a cluster begins with (`ringlog.first.user`). Without one, nobody could authenticate to create the others.
//!
//! It is created with a new cluster, or by the first broker that brings SASL to a cluster without it. The brokers'
//! registrations show which is the case, so a restart never brings a deleted user back.

use std::num::NonZeroU32;
use std::time::Duration;

use config::{BrokerConfig, FirstUser, Roles, SecurityProtocol};
use metadata::controller::{AlterUserScramCredentials, Request, Response, ScramCredentialChange};
use metadata::image::ClusterImage;
use metadata::record::{BrokerEndpoint, Record, UserScramCredentialRecord};
use metadata::service::{CallError, ControllerHandle};
use net::sasl::{ITERATIONS_MIN, ScramKeys, new_salt, salted_password};
use types::{SaslMechanism, ScramHash};

/// Pause between two requests to a controller that is unavailable. About the time of an election.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The credentials of the first users for all SCRAM mechanisms, for the first records of a new cluster.
pub fn records(config: &BrokerConfig) -> Vec<Record> {
    let credentials = |user| ScramHash::ALL.map(|hash| Record::from(credential(user, hash)));
    users(config).flat_map(|(_, user)| credentials(user)).collect()
}

/// Each first user, with the name of its setting for the log. If two have the same name, the later one counts.
fn users(config: &BrokerConfig) -> impl Iterator<Item = (&'static str, &FirstUser)> {
    let of_variables = config.users_of_variables().iter();
    let of_property = config.first_user.iter();
    of_variables
        .map(|user| ("KAFKA_CLIENT_USERS", user))
        .chain(of_property.map(|user| ("ringlog.first.user", user)))
}

/// Creates the users if this broker switches SASL on in an existing cluster. Waits as long as no controller answers.
///
/// The broker must register its `endpoints` only afterwards. Otherwise a crash in between would leave a cluster that has
/// SASL and no user.
pub async fn create_in_existing_cluster(
    config: &BrokerConfig,
    endpoints: &[BrokerEndpoint],
    image: &ClusterImage,
    controller: &ControllerHandle,
) {
    // A new cluster has them in its first records, unless a dedicated controller without these settings writes those.
    if config.is_dedicated_controller() || (image.nodes().is_empty() && config.roles == Roles::Combined) {
        return;
    }
    let obstacle = if !(has_sasl(endpoints) && offers_scram(config)) {
        Some("no listener of this broker offers SCRAM")
    } else if image.brokers().values().any(|broker| has_sasl(&broker.endpoints)) {
        Some(
            "the cluster already has SASL, so the user may have been deleted on purpose. If you are locked out, see \
             docs/operate/secure-cluster.md",
        )
    } else {
        None
    };
    for (setting, user) in users(config) {
        if image.scram_credentials().any(|stored| stored.name == user.name) {
            continue;
        }
        match obstacle {
            Some(reason) => {
                tracing::warn!(user = user.name, "the user of {setting} is not created: {reason}")
            }
            None => create(setting, user, controller).await,
        }
    }
}

fn has_sasl(endpoints: &[BrokerEndpoint]) -> bool {
    let codes = [SecurityProtocol::SaslPlaintext, SecurityProtocol::SaslSsl].map(SecurityProtocol::code);
    let mut protocols = endpoints.iter().map(|endpoint| endpoint.security_protocol);
    protocols.any(|protocol| codes.contains(&protocol))
}

fn offers_scram(config: &BrokerConfig) -> bool {
    let listeners = config.listeners.security.values();
    listeners
        .filter_map(|security| security.sasl.as_ref())
        .flat_map(|sasl| &sasl.mechanisms)
        .any(|mechanism| matches!(mechanism, SaslMechanism::Scram(_)))
}

async fn create(setting: &str, user: &FirstUser, controller: &ControllerHandle) {
    let changes = ScramHash::ALL.map(|hash| {
        let credential = credential(user, hash);
        let change = ScramCredentialChange::Set {
            mechanism: credential.mechanism,
            iterations: credential.iterations,
            salt: credential.salt.to_vec(),
            stored_key: credential.stored_key.to_vec(),
            server_key: credential.server_key.to_vec(),
        };
        (credential.name, change)
    });
    let request = Request::AlterUserScramCredentials(AlterUserScramCredentials {
        changes: changes.into(),
    });
    let response = loop {
        match controller.call(request.clone()).await {
            Ok(response) => break response,
            Err(CallError::Fault(_) | CallError::Stopped) => return,
            Err(error) => tracing::warn!(%error, "the user of {setting} is not created yet; retrying"),
        }
        reactor::sleep(RETRY_DELAY).await;
    };
    if let Response::AlterUserScramCredentials(users) = response
        && let Some(error) = users.into_iter().find_map(|user| user.result.err())
    {
        tracing::error!(user = user.name, %error, "the controller has rejected the user of {setting}");
    } else {
        tracing::info!(user = user.name, "user created from {setting}");
    }
}

fn credential(user: &FirstUser, hash: ScramHash) -> UserScramCredentialRecord {
    let iterations = NonZeroU32::new(ITERATIONS_MIN).unwrap_or(NonZeroU32::MIN);
    let salt = new_salt();
    let keys = ScramKeys::derive(hash, &salted_password(hash, &user.password, &salt, iterations));
    UserScramCredentialRecord {
        name: user.name.clone(),
        mechanism: hash.code(),
        salt,
        stored_key: keys.stored_key,
        server_key: keys.server_key,
        iterations: iterations.get() as i32,
        ..UserScramCredentialRecord::default()
    }
}
