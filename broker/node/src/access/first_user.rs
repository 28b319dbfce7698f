//! The user that a new cluster begins with (`ringlog.first.user`). Without one, nobody could authenticate to create the others.

use std::num::NonZeroU32;

use config::{BrokerConfig, FirstUser};
use metadata::record::{Record, UserScramCredentialRecord};
use net::sasl::{ITERATIONS_MIN, ScramKeys, new_salt, salted_password};
use types::ScramHash;

/// The credentials of the first users, for all SCRAM mechanisms.
pub fn records(config: &BrokerConfig) -> Vec<Record> {
    let credentials = |user| ScramHash::ALL.map(|hash| credential(user, hash));
    let users = config.users_of_variables().iter().chain(&config.first_user);
    users.flat_map(credentials).collect()
}

fn credential(user: &FirstUser, hash: ScramHash) -> Record {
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
    .into()
}
