//! Settings of the authorizer.

use types::Principal;

use super::error::ConfigError;
use super::read::Reader;
use super::text::java_trim;

/// The only authorizer, by the name of Kafka's class.
pub(super) const STANDARD_AUTHORIZER: &str = "org.apache.kafka.metadata.authorizer.StandardAuthorizer";

/// The rules of the authorizer that do not come from access control entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Authorization {
    /// Principals that may do everything.
    pub super_users: Vec<Principal>,
    /// Resources without entries are open to everybody.
    pub is_open_without_entries: bool,
}

/// `None`: there is no authorizer, and every client may do everything.
pub(super) fn read(broker: &Reader<'_>) -> Result<Option<Authorization>, ConfigError> {
    let class = broker.text("authorizer.class.name").unwrap_or_default();
    let authorization = Authorization {
        super_users: super_users(&broker.text("super.users").unwrap_or_default())?,
        is_open_without_entries: broker.boolean("allow.everyone.if.no.acl.found"),
    };
    Ok((class == STANDARD_AUTHORIZER).then_some(authorization))
}

/// Reads the value of `super.users`. Semicolons separate them, because the names of certificates contain commas.
pub fn super_users(text: &str) -> Result<Vec<Principal>, ConfigError> {
    let users = text.split(';').map(java_trim).filter(|user| !user.is_empty());
    users
        .map(|user| {
            Principal::parse(user).map_err(|_| {
                ConfigError::Conflict(format!(
                    "super.users: {user:?} is not of the form Type:name, such as User:admin"
                ))
            })
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: an administrator is locked out, because the certificate's name was cut at a comma.
    #[test]
    fn super_users_are_separated_by_semicolons() {
        let users = super_users(" User:admin;User:CN=broker,OU=Ops ;").expect("valid");
        let users: Vec<String> = users.iter().map(ToString::to_string).collect();
        assert_eq!(users, ["User:admin", "User:CN=broker,OU=Ops"]);
        assert!(
            super_users("User:admin;bob").is_err() && super_users("").is_ok_and(|users| users.is_empty())
        );
    }
}
