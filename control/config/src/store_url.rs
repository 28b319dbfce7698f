//! `ringlog.store`: the kind of store and its addresses.

use thiserror::Error;

use crate::next_store::PlannedMove;
use crate::read::Reader;
use crate::{EMPTY_ELEMENT, Endpoint, ListenerError};

/// One of the forms of `ringlog.store`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StoreUrl {
    /// `embedded`
    Embedded,
    /// `etcd://HOST:PORT,HOST:PORT`
    Etcd(Vec<Endpoint>),
    /// `zookeeper://HOST:PORT,HOST:PORT/CHROOT`. The chroot is empty, or begins with a `/`.
    ZooKeeper(Vec<Endpoint>, String),
    /// `quorum://1@HOST:PORT,2@HOST:PORT`
    Quorum(Vec<(i32, Endpoint)>),
}

#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum StoreUrlError {
    #[error(
        "must be embedded, etcd://HOST:PORT[,HOST:PORT], zookeeper://HOST:PORT[,HOST:PORT][/CHROOT] or quorum://ID@HOST:PORT[,ID@HOST:PORT]"
    )]
    Form,
    #[error("names two stores; a cluster has one")]
    TwoStores,
    #[error("{text}: {why}")]
    Address { text: String, why: ListenerError },
    #[error("{EMPTY_ELEMENT}")]
    EmptyElement,
    #[error("{0}: each voter must be ID@HOST:PORT with a unique id")]
    Voter(String),
    #[error("names {0} twice")]
    Twice(String),
    #[error("invalid chroot \"{0}\": expected one path after the last server, such as /kafka/prod")]
    Chroot(String),
}

impl StoreUrl {
    /// Whether the store has a member that is not named by a loopback address.
    pub(super) fn is_remote(&self) -> bool {
        match self {
            StoreUrl::Embedded => false,
            StoreUrl::Etcd(members) | StoreUrl::ZooKeeper(members, _) => {
                members.iter().any(|member| !member.is_loopback())
            }
            StoreUrl::Quorum(voters) => voters.iter().any(|(_, voter)| !voter.is_loopback()),
        }
    }

    /// The store whose rules a broker follows. During a move, it may use the other one.
    pub(super) fn of(broker: &Reader<'_>) -> StoreUrl {
        PlannedMove::of(broker).map_or_else(|| StoreUrl::named(broker), PlannedMove::stricter)
    }

    /// The value of `ringlog.store`. Invalid ones were already rejected.
    pub(super) fn named(broker: &Reader<'_>) -> StoreUrl {
        let configured = broker.text("ringlog.store");
        configured
            .and_then(|text| StoreUrl::parse(&text).ok())
            .unwrap_or(StoreUrl::Embedded)
    }

    pub fn parse(text: &str) -> Result<StoreUrl, StoreUrlError> {
        if text == "embedded" {
            return Ok(StoreUrl::Embedded);
        }
        let (scheme, addresses) = text.split_once("://").ok_or(StoreUrlError::Form)?;
        if addresses.contains("://") || addresses.split(',').any(|word| word.trim() == "embedded") {
            return Err(StoreUrlError::TwoStores);
        }
        let (addresses, path) = match addresses.find('/') {
            Some(slash) if scheme == "zookeeper" => addresses.split_at(slash),
            _ => (addresses, ""),
        };
        let words: Vec<&str> = addresses.split(',').map(str::trim).collect();
        if words.len() > 1 && words.contains(&"") {
            return Err(StoreUrlError::EmptyElement);
        }
        match scheme {
            "etcd" => Ok(StoreUrl::Etcd(endpoints(&words)?)),
            "zookeeper" => Ok(StoreUrl::ZooKeeper(endpoints(&words)?, chroot(path)?)),
            "quorum" => voters(&words),
            _ => Err(StoreUrlError::Form),
        }
    }

    /// The name of the store's kind.
    pub fn scheme(&self) -> &'static str {
        match self {
            StoreUrl::Embedded => "embedded",
            StoreUrl::Etcd(_) => "etcd",
            StoreUrl::ZooKeeper(..) => "zookeeper",
            StoreUrl::Quorum(_) => "quorum",
        }
    }
}

fn endpoint(text: &str) -> Result<Endpoint, StoreUrlError> {
    let refused = |why| StoreUrlError::Address {
        text: text.to_owned(),
        why,
    };
    let endpoint = Endpoint::parse(text).map_err(refused)?;
    if endpoint.host.is_empty() {
        return Err(refused(ListenerError::BadHost));
    }
    if endpoint.port == 0 {
        return Err(refused(ListenerError::BadPort));
    }
    Ok(endpoint)
}

fn endpoints(words: &[&str]) -> Result<Vec<Endpoint>, StoreUrlError> {
    let mut found: Vec<Endpoint> = Vec::with_capacity(words.len());
    for word in words {
        let endpoint = endpoint(word)?;
        if found.contains(&endpoint) {
            return Err(StoreUrlError::Twice((*word).to_owned()));
        }
        found.push(endpoint);
    }
    Ok(found)
}

fn chroot(path: &str) -> Result<String, StoreUrlError> {
    let chroot = path.strip_suffix('/').unwrap_or(path);
    // A comma shows that each server was given a chroot.
    let is_invalid =
        |name: &str| matches!(name, "" | "." | "..") || name.contains(|c: char| c == ',' || c.is_control());
    match chroot.split('/').skip(1).any(is_invalid) {
        true => Err(StoreUrlError::Chroot(path.to_owned())),
        false => Ok(chroot.to_owned()),
    }
}

fn voters(words: &[&str]) -> Result<StoreUrl, StoreUrlError> {
    let mut found: Vec<(i32, Endpoint)> = Vec::with_capacity(words.len());
    for word in words {
        let refused = || StoreUrlError::Voter((*word).to_owned());
        let (id, address) = word.split_once('@').ok_or_else(refused)?;
        let id: i32 = id.parse().ok().filter(|id| *id >= 0).ok_or_else(refused)?;
        let endpoint = endpoint(address)?;
        if found.iter().any(|(other, _)| *other == id) {
            return Err(refused());
        }
        found.push((id, endpoint));
    }
    Ok(StoreUrl::Quorum(found))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_url_form_is_parsed_and_two_stores_are_rejected() {
        // If it used the first of two stores, the broker could write to one that its operator has abandoned.
        let at = |text: &str| Endpoint::parse(text).expect("address");
        assert_eq!(StoreUrl::parse("embedded"), Ok(StoreUrl::Embedded));
        assert_eq!(
            StoreUrl::parse("etcd://a:2379,[::1]:2379"),
            Ok(StoreUrl::Etcd(vec![at("a:2379"), at("[::1]:2379")]))
        );
        for (path, chroot) in [("", ""), ("/", ""), ("/kafka/prod/", "/kafka/prod")] {
            assert_eq!(
                StoreUrl::parse(&format!("zookeeper://a:2181,b:2181{path}")),
                Ok(StoreUrl::ZooKeeper(
                    vec![at("a:2181"), at("b:2181")],
                    chroot.to_owned()
                ))
            );
        }
        assert_eq!(
            StoreUrl::parse("quorum://1@a:9093,2@b:9093"),
            Ok(StoreUrl::Quorum(vec![(1, at("a:9093")), (2, at("b:9093"))]))
        );
        for two in [
            "etcd://a:1,zookeeper://b:2",
            "etcd://a:1,embedded",
            "etcd://a:1,etcd://b:1",
        ] {
            assert_eq!(StoreUrl::parse(two), Err(StoreUrlError::TwoStores), "{two}");
        }
        for wrong in [
            "",
            "embedded,etcd://a:1",
            "redis://a:1",
            "etcd://",
            "etcd://a",
            "etcd://a:0",
            "etcd://:1",
            "etcd://a:1,a:1",
            "etcd://a:1/kafka",
            "zookeeper://a:1/kafka,b:1/kafka",
            "zookeeper://a:1/kafka//prod",
            "zookeeper://a:1/..",
            "zookeeper:///kafka",
            "quorum://a:1",
            "quorum://1@a:1,1@b:1",
            "quorum://-1@a:1",
        ] {
            assert!(StoreUrl::parse(wrong).is_err(), "{wrong}");
        }
    }

    /// Breaks in production: the password of the store is in the log.
    #[test]
    fn a_url_with_a_password_is_not_quoted() {
        let row = crate::find(crate::Owner::Broker, "ringlog.store").expect("a property");
        let said = row
            .parse("etcd://root:geheim@a:2379")
            .expect_err("a user")
            .to_string();
        assert!(
            said.contains("must not have a user") && !said.contains("geheim"),
            "{said}"
        );
    }
}
