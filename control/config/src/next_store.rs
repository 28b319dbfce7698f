//! `ringlog.store.next`: the store to which the cluster's metadata is about to move.

use crate::error::ConfigError;
use crate::read::Reader;
use crate::store_url::StoreUrl;

pub(super) const NEXT: &str = "ringlog.store.next";

/// The two stores of a broker that is prepared for a move. Its data directory records which of them it uses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedMove {
    pub from: StoreUrl,
    pub to: StoreUrl,
    /// The value of the property. All brokers must have the same.
    pub address: String,
}

impl PlannedMove {
    /// `None` also if both properties name one store: the operator has completed a move, and kept the property.
    pub(super) fn of(broker: &Reader<'_>) -> Option<PlannedMove> {
        let address = broker.text_if_set(NEXT)?.replace(' ', "");
        let (from, to) = (StoreUrl::named(broker), StoreUrl::parse(&address).ok()?);
        (from != to).then_some(PlannedMove { from, to, address })
    }

    /// The store whose rules the broker follows before and after the move. A quorum needs the most: fixed addresses, and a
    /// configured secret. The embedded store needs nothing.
    pub(super) fn stricter(self) -> StoreUrl {
        match self.from {
            StoreUrl::Quorum(_) => self.from,
            _ => self.to,
        }
    }
}

pub(super) fn check(broker: &Reader<'_>) -> Result<(), ConfigError> {
    let Some(PlannedMove { from, to, .. }) = PlannedMove::of(broker) else {
        return Ok(());
    };
    let why = match (&from, &to) {
        (_, StoreUrl::Embedded) => "cannot be embedded: a cluster does not become a single broker again",
        (StoreUrl::Quorum(_), StoreUrl::Quorum(_)) => {
            "must be another kind of store than ringlog.store. `ringlog cluster add-voter` and `remove-voter` change a quorum"
        }
        _ if from.scheme() == to.scheme() => {
            "must be another kind of store than ringlog.store. To reach another one of the same kind, move through a quorum"
        }
        (StoreUrl::Embedded, _) => return Ok(()),
        (_, StoreUrl::Quorum(_)) if broker.password("ringlog.cluster.secret").is_none() => {
            "names a quorum, which needs ringlog.cluster.secret: the brokers recognise each other by a secret in the store that they \
             leave"
        }
        _ => return Ok(()),
    };
    Err(ConfigError::Conflict(format!("{NEXT} {why}.")))
}

#[cfg(test)]
mod tests {
    use crate::{BrokerConfig, Settings};

    const SECRET: &str = "ringlog.cluster.secret=0123456789abcdef0123456789abcdef";
    const QUORUM: &str = "quorum://1@localhost:9";

    fn start(from: &str, to: &str, more: &str) -> Result<BrokerConfig, String> {
        let mut settings = Settings::default();
        let file = format!("ringlog.store={from}\nringlog.store.next={to}\n{more}");
        settings.add_file(file.as_bytes()).unwrap();
        let started = BrokerConfig::from_settings(settings);
        started
            .map(|(config, _)| config)
            .map_err(|error| error.to_string())
    }

    /// Breaks in production: a future voter listens on a random port, or a single broker has no control listener.
    #[test]
    fn a_prepared_broker_follows_the_rules_of_the_stricter_store() {
        for (from, to, rules) in [
            ("zookeeper://z:1", QUORUM, "quorum"),
            (QUORUM, "etcd://e:1", "quorum"),
            ("embedded", "etcd://e:1", "etcd"),
        ] {
            let config = start(from, to, SECRET).unwrap();
            assert_eq!(config.store.scheme(), rules);
            assert_eq!(config.planned_move.unwrap().address, to);
        }
        assert_eq!(start(QUORUM, QUORUM, "").unwrap().planned_move, None);
    }

    /// Breaks in production: a move opens the control listener to strangers, or ends in a store that cannot take the cluster.
    #[test]
    fn impossible_moves_are_rejected() {
        for (from, to, part) in [
            ("etcd://e:1", QUORUM, "needs ringlog.cluster.secret"),
            (QUORUM, "embedded", "cannot be embedded"),
            (QUORUM, "quorum://2@localhost:9", "add-voter"),
            ("etcd://e:1", "etcd://f:1", "through a quorum"),
        ] {
            let said = start(from, to, "").unwrap_err();
            assert!(said.contains(part), "{said}");
        }
    }
}
