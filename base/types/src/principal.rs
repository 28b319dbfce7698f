//! The principal that sends a request.

use std::fmt;
use std::sync::Arc;

/// The type of all principals that clients can authenticate as.
const USER: &str = "User";
/// The type and the name of other brokers.
const MEMBER: &str = "Member";
const MEMBERS_NAME: &str = "ringlog";

/// The name of a client in ACLs and quotas, such as `User:alice`. Cheap to clone.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Principal {
    kind: Arc<str>,
    name: Arc<str>,
}

/// `super.users` and ACLs name principals as `Type:name`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoPrincipal;

impl Principal {
    pub fn user(name: &str) -> Principal {
        Principal {
            kind: USER.into(),
            name: name.into(),
        }
    }

    /// The principal of clients on listeners without authentication.
    pub fn anonymous() -> Principal {
        Principal::user("ANONYMOUS")
    }

    /// Another broker of this cluster, which has proved it. No principal of a client has this type.
    pub fn member() -> Principal {
        Principal {
            kind: MEMBER.into(),
            name: MEMBERS_NAME.into(),
        }
    }

    pub fn is_member(&self) -> bool {
        &*self.kind == MEMBER && &*self.name == MEMBERS_NAME
    }

    /// Whether clients can authenticate as this principal.
    pub fn is_user(&self) -> bool {
        &*self.kind == USER
    }

    /// Reads `Type:name`. The type ends at the first colon, as in Kafka.
    ///
    /// # Errors
    /// If there is no colon, or nothing before it.
    pub fn parse(text: &str) -> Result<Principal, NoPrincipal> {
        match text.split_once(':') {
            Some((kind, name)) if !kind.is_empty() => Ok(Principal {
                kind: kind.into(),
                name: name.into(),
            }),
            _ => Err(NoPrincipal),
        }
    }

    pub fn kind(&self) -> &str {
        &self.kind
    }

    pub fn name(&self) -> &str {
        &self.name
    }
}

impl fmt::Display for Principal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind, self.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn principals_are_read_as_in_kafka() {
        let alice = Principal::parse("User:CN=alice,OU=a:b").expect("a principal");
        assert_eq!((alice.kind(), alice.name()), ("User", "CN=alice,OU=a:b"));
        assert_eq!(alice.to_string(), "User:CN=alice,OU=a:b");
        assert_eq!(Principal::parse("alice"), Err(NoPrincipal));
        assert_eq!(Principal::parse(":alice"), Err(NoPrincipal));
        assert_eq!(Principal::parse("User:ANONYMOUS"), Ok(Principal::anonymous()));
    }

    /// Breaks in production: a client that names itself like a broker may do everything.
    #[test]
    fn no_user_is_a_member() {
        let named_so = Principal::user(Principal::member().name());
        assert!(Principal::member().is_member() && !named_so.is_member());
    }
}
