//! AlterUserScramCredentials: sets and deletes the passwords of users (KIP-554).

use std::rc::Rc;

use api::Api;
use api::handling::control_error::code_and_message;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use kafka_protocol::messages::alter_user_scram_credentials_response::AlterUserScramCredentialsResult;
use kafka_protocol::messages::{AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse};
use metadata::controller::{AlterUserScramCredentials, ScramCredentialChange};
use metadata::scram_import;
use net::sasl::ScramKeys;
use shard::Shard;
use types::{AclOperation, ResourceType, ScramHash};

pub static API: Api = Api::new(51, "AlterUserScramCredentials", (0, 0), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Alter, ResourceType::Cluster)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: AlterUserScramCredentialsRequest = call.decode()?;
    let deleted = request.deletions.into_iter().map(|deletion| {
        let mechanism = deletion.mechanism;
        (
            deletion.name.to_string(),
            ScramCredentialChange::Delete { mechanism },
        )
    });
    let set = request.upsertions.into_iter().map(|upsertion| {
        if let Some(field) = upsertion.unknown_tagged_fields.get(&scram_import::TAG) {
            let change = scram_import::decode(upsertion.mechanism, &upsertion.salt, field);
            return (upsertion.name.to_string(), change);
        }
        // An unknown mechanism has no keys. The controller rejects it.
        let hash = ScramHash::from_code(upsertion.mechanism);
        let keys = hash.map(|hash| ScramKeys::derive(hash, &upsertion.salted_password));
        let (stored_key, server_key) = keys.map_or_else(Default::default, |keys| {
            (keys.stored_key.to_vec(), keys.server_key.to_vec())
        });
        let change = ScramCredentialChange::Set {
            mechanism: upsertion.mechanism,
            iterations: upsertion.iterations,
            salt: upsertion.salt.to_vec(),
            stored_key,
            server_key,
        };
        (upsertion.name.to_string(), change)
    });
    let changes: Vec<_> = deleted.chain(set).collect();
    let mut names: Vec<String> = changes.iter().map(|(name, _)| name.clone()).collect();
    let alter = AlterUserScramCredentials { changes };
    let results = match call.control(&shard, alter).await {
        Ok(results) => results.into_iter().map(|one| (one.name, one.result)).collect(),
        Err(error) => {
            names.sort_unstable();
            names.dedup();
            let refused = names.into_iter().map(|name| (name, Err(error.clone())));
            refused.collect::<Vec<_>>()
        }
    };
    let results = results.into_iter().map(|(name, result)| {
        let (code, message) = code_and_message(result);
        AlterUserScramCredentialsResult::default()
            .with_user(text(name))
            .with_error_code(code)
            .with_error_message(message)
    });
    call.reply(&AlterUserScramCredentialsResponse::default().with_results(results.collect()))
}
