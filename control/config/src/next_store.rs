//! `ringlog.store.next`: the store to which the cluster's metadata is about to move.

use crate::broker::{self, BrokerConfig};
use crate::error::ConfigError;
use crate::read::Reader;
use crate::settings::{Origin, Warning};
use crate::store_url::StoreUrl;
use crate::voters::{CONTROL_LISTENER, STORE};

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

impl BrokerConfig {
    /// Some defaults follow the store, and the files of running clusters rely on that. Names each one that a move would change, so
    /// that the operator sets it first.
    pub(super) fn move_warnings(&self) -> Vec<Warning> {
        let planned = self.planned_move.as_ref();
        let Some(planned) = planned.filter(|planned| planned.from != StoreUrl::Embedded) else {
            return Vec::new();
        };
        let (before, after) = (
            self.without_move(&planned.from, None),
            self.without_move(&planned.to, Some(&planned.address)),
        );
        let mut changes = Vec::new();
        let (old, new) = (&before.replication.listener, &after.replication.listener);
        if old != new {
            changes.push(format!(
                "brokers replicate through {new} instead of {old}. Set inter.broker.listener.name"
            ));
        }
        match (&before.control_tls, &after.control_tls) {
            (Some(old), Some(new)) => {
                if old.tls.stores.truststore != new.tls.stores.truststore {
                    changes.push(format!(
                        "the control listener has another truststore. Set listener.name.{}.ssl.truststore.location",
                        new.listener.to_lowercase()
                    ));
                }
                let (old_host, new_host) = (before.control_host(), after.control_host());
                if new.tls.checks_host_names && old_host != new_host {
                    changes.push(format!(
                        "the control listener's certificate must name {new_host} instead of {old_host}"
                    ));
                }
            }
            (Some(_), None) => {
                changes.push("the control listener has no TLS. Set ringlog.control.tls".to_owned());
            }
            (None, _) => {}
        }
        let warning = |change| Warning::BetweenBrokers(format!("with the store of {NEXT}, {change}"));
        changes.into_iter().map(warning).collect()
    }

    /// The configuration of a broker that uses only `store`. `address` replaces `ringlog.store`.
    fn without_move(&self, store: &StoreUrl, address: Option<&str>) -> BrokerConfig {
        let mut settings = self.settings.clone();
        settings.remove(NEXT);
        if !matches!(store, StoreUrl::Quorum(_)) {
            settings.remove("ringlog.cluster.secret");
        }
        if let Some(address) = address {
            settings.insert(STORE.to_owned(), address.to_owned(), Origin::Derived);
            if self.origin(CONTROL_LISTENER) == Origin::Derived {
                settings.remove(CONTROL_LISTENER);
            }
        }
        broker::read(settings)
    }

    /// The host at which other members reach the control listener.
    fn control_host(&self) -> String {
        let bound = self.control_endpoint();
        match bound.host.is_empty() || bound.is_wildcard() {
            true => self.advertised_control_host(),
            false => bound.host,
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
            "must be another kind of store than ringlog.store. `ringlog cluster add-voter` and `remove-voter` change a quorum. If \
             this broker has moved already, give ringlog.store that address, and remove ringlog.store.next"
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
mod tests;
