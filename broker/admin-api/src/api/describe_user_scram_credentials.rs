//! DescribeUserScramCredentials: the users who can authenticate with SCRAM, without their secrets (KIP-554).

use std::collections::BTreeMap;
use std::rc::Rc;

use api::Api;
use api::handling::reply::text;
use api::request::{Call, Outcome};
use kafka_protocol::messages::describe_user_scram_credentials_response::{
    CredentialInfo, DescribeUserScramCredentialsResult,
};
use kafka_protocol::messages::{DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse};
use metadata::image::ClusterImage;
use shard::Shard;
use types::{AclOperation, ErrorCode, LeanCollect, ResourceType};

pub static API: Api = Api::new(50, "DescribeUserScramCredentials", (0, 0), |shard, call| {
    Box::pin(answer(shard, call))
})
.needs(&[(AclOperation::Describe, ResourceType::Cluster)]);

async fn answer(shard: Rc<Shard>, mut call: Call) -> Outcome {
    let request: DescribeUserScramCredentialsRequest = call.decode()?;
    if let Err(code) = call.context.authorize_for_cluster() {
        return call.reply(&DescribeUserScramCredentialsResponse::default().with_error_code(code.code()));
    }
    let users = request.users.unwrap_or_default();
    let users: Vec<&str> = users.iter().map(|user| &*user.name).collect();
    let results = describe(&shard.image(), &users);
    call.reply(&DescribeUserScramCredentialsResponse::default().with_results(results))
}

/// Describes these users, or all users if the list is empty.
fn describe(image: &ClusterImage, asked: &[&str]) -> Vec<DescribeUserScramCredentialsResult> {
    let mut known: BTreeMap<&str, Vec<CredentialInfo>> = BTreeMap::new();
    for credential in image.scram_credentials() {
        known.entry(&credential.name).or_default().push(
            CredentialInfo::default()
                .with_mechanism(credential.mechanism)
                .with_iterations(credential.iterations),
        );
    }
    let mut times_asked: BTreeMap<&str, usize> = BTreeMap::new();
    for user in asked {
        *times_asked.entry(user).or_default() += 1;
    }
    if asked.is_empty() {
        times_asked = known.keys().map(|user| (*user, 1)).lean_collect();
    }
    let results = times_asked.into_iter().map(|(user, times)| {
        let result = DescribeUserScramCredentialsResult::default().with_user(text(user));
        let refuse = |code: ErrorCode, message: &str| {
            result
                .clone()
                .with_error_code(code.code())
                .with_error_message(Some(text(format!("{message}: {user}"))))
        };
        match known.remove(user) {
            _ if times > 1 => refuse(
                ErrorCode::DuplicateResource,
                "Cannot describe SCRAM credentials for the same user twice in a single request",
            ),
            Some(credentials) => result.with_credential_infos(credentials),
            None => refuse(
                ErrorCode::ResourceNotFound,
                "Attempt to describe a user credential that does not exist",
            ),
        }
    });
    results.collect()
}

#[cfg(test)]
mod tests {
    use metadata::record::{Record, UserScramCredentialRecord};

    use super::*;

    /// Breaks in production: an operator cannot see which users can authenticate.
    #[test]
    fn users_are_described_as_in_kafka() {
        let credential = |name: &str, mechanism| {
            Record::from(UserScramCredentialRecord {
                name: name.to_owned(),
                mechanism,
                iterations: 4096,
                ..UserScramCredentialRecord::default()
            })
        };
        let records = [
            credential("alice", 1),
            credential("alice", 2),
            credential("bob", 2),
        ];
        let (image, _) = ClusterImage::empty("c").apply(&records).unwrap();
        let described = |asked: &[&str]| {
            let results = describe(&image, asked).into_iter();
            let row = |result: DescribeUserScramCredentialsResult| {
                let mechanisms = result.credential_infos.iter().map(|info| info.mechanism);
                (result.user.to_string(), result.error_code, mechanisms.collect())
            };
            results.map(row).collect::<Vec<(String, i16, Vec<i8>)>>()
        };
        let (alice, bob) = (
            ("alice".to_owned(), 0, vec![1, 2]),
            ("bob".to_owned(), 0, vec![2]),
        );
        assert_eq!(described(&[]), [alice.clone(), bob]);
        assert_eq!(
            described(&["carol", "alice"]),
            [alice, ("carol".to_owned(), 91, vec![])]
        );
        assert_eq!(described(&["bob", "bob"]), [("bob".to_owned(), 92, vec![])]);
    }
}
