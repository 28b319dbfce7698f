//! AlterUserScramCredentials (KIP-554): one result for each user, and all changes of a user or none.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use types::{ErrorCode, Principal, ScramHash};

use super::decider::{Controller, Decision};
use super::delegation_tokens::remove_tokens_of;
use super::error::ApiError;
use super::request::{AlterUserScramCredentials, ScramCredentialChange};
use super::response::{NamedResult, Response};
use crate::image::ClusterImage;
use crate::record::{Record, RemoveUserScramCredentialRecord, UserScramCredentialRecord};
use crate::scram_import::SALT_BYTES_MAX;

/// Kafka's range. Fewer iterations are too easy to guess, and with more authentication takes long.
const ITERATIONS: std::ops::RangeInclusive<i32> = 4096..=16384;

impl Controller {
    pub(super) fn alter_user_scram_credentials(
        &self,
        request: AlterUserScramCredentials,
        image: &ClusterImage,
    ) -> Decision {
        // By user: the records by mechanism, or the first error.
        let mut users: BTreeMap<String, Result<BTreeMap<i8, Record>, ApiError>> = BTreeMap::new();
        for (name, change) in request.changes {
            let mechanism = change.mechanism();
            let record = decide(&name, change, image);
            let user = users.entry(name).or_insert_with(|| Ok(BTreeMap::new()));
            let Ok(records) = user else { continue };
            let error = match (record, records.entry(mechanism)) {
                (Ok(record), Entry::Vacant(place)) => {
                    place.insert(record);
                    continue;
                }
                (Err(error), _) => error,
                (Ok(_), Entry::Occupied(_)) => ApiError::new(
                    ErrorCode::DuplicateResource,
                    "A user credential cannot be altered twice in the same request",
                ),
            };
            *user = Err(error);
        }
        let deleted = users.iter().filter(|(name, decided)| {
            let decided = decided.as_ref();
            decided.is_ok_and(|records| leaves_no_credential(name, records, image))
        });
        let deleted = BTreeSet::from_iter(deleted.map(|(name, _)| Principal::user(name).to_string()));
        let mut records = remove_tokens_of(&deleted, image);
        let results = users.into_iter().map(|(name, decided)| NamedResult {
            name,
            result: decided.map(|decided| records.extend(decided.into_values())),
        });
        let response = Response::AlterUserScramCredentials(results.collect());
        Decision { response, records }
    }
}

/// Whether these records, by mechanism, delete the user. A new password, or the removal of one of two mechanisms, does not.
fn leaves_no_credential(name: &str, records: &BTreeMap<i8, Record>, image: &ClusterImage) -> bool {
    ScramHash::ALL
        .into_iter()
        .all(|hash| match records.get(&hash.code()) {
            Some(record) => matches!(record, Record::RemoveUserScramCredential(_)),
            None => image.scram_credential(name, hash).is_none(),
        })
}

fn decide(name: &str, change: ScramCredentialChange, image: &ClusterImage) -> Result<Record, ApiError> {
    let unacceptable = |why: &str| Err(ApiError::new(ErrorCode::UnacceptableCredential, why));
    if name.is_empty() {
        return unacceptable("Username must not be empty");
    }
    let hash = ScramHash::from_code(change.mechanism())
        .ok_or_else(|| ApiError::new(ErrorCode::UnsupportedSaslMechanism, "Unknown SCRAM mechanism"))?;
    let may_replace = matches!(change, ScramCredentialChange::Set { .. });
    match change {
        ScramCredentialChange::Delete { mechanism } => {
            if image.scram_credential(name, hash).is_none() {
                let message = "Attempt to delete a user credential that does not exist";
                return Err(ApiError::new(ErrorCode::ResourceNotFound, message));
            }
            Ok(Record::from(RemoveUserScramCredentialRecord {
                name: name.to_owned(),
                mechanism,
                ..RemoveUserScramCredentialRecord::default()
            }))
        }
        ScramCredentialChange::Set {
            mechanism,
            iterations,
            salt,
            stored_key,
            server_key,
        }
        | ScramCredentialChange::Add {
            mechanism,
            iterations,
            salt,
            stored_key,
            server_key,
        } => {
            if iterations < *ITERATIONS.start() {
                return unacceptable("Too few iterations");
            }
            if iterations > *ITERATIONS.end() {
                return unacceptable("Too many iterations");
            }
            if salt.len() > SALT_BYTES_MAX {
                return unacceptable("Too long salt");
            }
            let differs = |old: &UserScramCredentialRecord| {
                old.iterations != iterations
                    || old.salt != salt
                    || old.stored_key != stored_key
                    || old.server_key != server_key
            };
            if !may_replace && image.scram_credential(name, hash).is_some_and(differs) {
                let message = "The user has another credential";
                return Err(ApiError::new(ErrorCode::DuplicateResource, message));
            }
            Ok(Record::from(UserScramCredentialRecord {
                name: name.to_owned(),
                mechanism,
                salt: salt.into(),
                stored_key: stored_key.into(),
                server_key: server_key.into(),
                iterations,
                ..UserScramCredentialRecord::default()
            }))
        }
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use config::{BrokerConfig, Settings};

    fn set(name: &str, mechanism: i8, iterations: i32) -> (String, ScramCredentialChange) {
        let change = ScramCredentialChange::Set {
            mechanism,
            iterations,
            salt: vec![1],
            stored_key: vec![2],
            server_key: vec![3],
        };
        (name.to_owned(), change)
    }

    fn delete(name: &str, mechanism: i8) -> (String, ScramCredentialChange) {
        (name.to_owned(), ScramCredentialChange::Delete { mechanism })
    }

    /// Decides, and returns the image after it with the results as error codes.
    fn alter(
        image: &ClusterImage,
        changes: Vec<(String, ScramCredentialChange)>,
    ) -> (ClusterImage, Vec<(String, i16)>) {
        let (config, _) = BrokerConfig::from_settings(Settings::default()).unwrap();
        let decision = Controller::new(&config, 1)
            .alter_user_scram_credentials(AlterUserScramCredentials { changes }, image);
        let Response::AlterUserScramCredentials(results) = decision.response else {
            panic!("another response")
        };
        let results = results.into_iter().map(|result| {
            let code = result.result.err().map_or(0, |error| error.code.code());
            (result.name, code)
        });
        (image.apply(&decision.records).unwrap().0, results.collect())
    }

    fn credentials(image: &ClusterImage) -> Vec<(&str, i8)> {
        let all = image.scram_credentials();
        all.map(|credential| (credential.name.as_str(), credential.mechanism))
            .collect()
    }

    /// Breaks in production: a tool reports success for a user who cannot authenticate, or a deleted user still can.
    #[test]
    fn credentials_are_set_and_deleted() {
        let empty = ClusterImage::empty("c");
        let (image, results) = alter(
            &empty,
            vec![set("a", 1, 4096), set("a", 2, 16384), set("b", 1, 4096)],
        );
        assert_eq!(results, [("a".to_owned(), 0), ("b".to_owned(), 0)]);
        assert_eq!(credentials(&image), [("a", 1), ("a", 2), ("b", 1)]);
        assert!(image.scram_credential("a", ScramHash::Sha512).is_some());
        let (image, results) = alter(&image, vec![delete("a", 2), set("a", 1, 5000), delete("b", 2)]);
        assert_eq!(results, [("a".to_owned(), 0), ("b".to_owned(), 91)]);
        assert_eq!(credentials(&image), [("a", 1), ("b", 1)]);
        assert_eq!(
            image.scram_credential("a", ScramHash::Sha256).unwrap().iterations,
            5000
        );
        assert!(image.scram_credential("a", ScramHash::Sha512).is_none());
    }

    /// Breaks in production: a repeated import undoes the change of a password.
    #[test]
    fn an_added_credential_replaces_no_other() {
        let (image, _) = alter(&ClusterImage::empty("c"), vec![set("a", 1, 4096)]);
        for (name, key, code) in [("a", 2, 0), ("a", 9, 92), ("b", 9, 0)] {
            let change = ScramCredentialChange::Add {
                mechanism: 1,
                iterations: 4096,
                salt: vec![1],
                stored_key: vec![key],
                server_key: vec![3],
            };
            let (image, results) = alter(&image, vec![(name.to_owned(), change)]);
            assert_eq!(results, [(name.to_owned(), code)]);
            let stored = image.scram_credential(name, ScramHash::Sha256).unwrap();
            assert_eq!(stored.stored_key[0] == key, code == 0);
        }
    }

    #[test]
    fn a_refused_change_of_a_user_refuses_the_others() {
        let empty = ClusterImage::empty("c");
        for (changes, code) in [
            (vec![set("a", 1, 4095)], 93),
            (vec![set("a", 2, 4096), set("a", 1, 16385)], 93),
            (vec![set("", 1, 4096)], 93),
            (vec![set("a", 3, 4096)], 33),
            (vec![set("a", 1, 4096), set("a", 1, 4096)], 92),
            (vec![set("a", 1, 4096), delete("a", 2)], 91),
        ] {
            let name = changes[0].0.clone();
            let (image, results) = alter(&empty, changes);
            assert_eq!(results, [(name, code)]);
            assert!(credentials(&image).is_empty());
        }
    }
}
