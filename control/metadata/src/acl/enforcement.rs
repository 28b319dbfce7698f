//! Whether a broker without an authorizer may serve clients. Through it, they would bypass the ACLs that the other brokers enforce.
//!
//! It may not if brokers with an authorizer are at least as many as those without. So all running brokers of an open cluster stop when
//! as many new ones with an authorizer join, and a single broker when one does: nothing tells that from a new cluster whose first brokers
//! have a wrong file. A broker that got its authorizer while this process ran does not count: a rolling restart is turning
//! authorization on.

use std::collections::BTreeSet;

use config::BrokerConfig;
use types::BrokerId;

use crate::broker_settings::registered;
use crate::image::ClusterImage;

/// Follows the registrations for one process of a broker without an authorizer.
#[derive(Clone, Debug)]
pub struct EnforcementWatch {
    own: BrokerId,
    /// The brokers that this process has seen without an authorizer.
    once_open: BTreeSet<BrokerId>,
}

/// The brokers whose ACLs this one would bypass.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the brokers {0:?} enforce ACLs, and clients would bypass them through this one. Set \
     authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer, or ringlog.authorizer.required=false to turn \
     authorization off"
)]
pub struct MissingAuthorizer(Vec<i32>);

impl EnforcementWatch {
    /// `None`: this node may run whatever the others enforce.
    pub fn of(config: &BrokerConfig) -> Option<EnforcementWatch> {
        let is_exempt = config.protection().is_authorized
            || config.is_dedicated_controller()
            || !config.authorizer_required;
        (!is_exempt).then(|| EnforcementWatch {
            own: BrokerId(config.node_id),
            once_open: BTreeSet::new(),
        })
    }

    /// Fenced brokers count, so that an outage does not change the result. Those of releases that register no settings do not.
    pub fn check(&mut self, image: &ClusterImage) -> Result<(), MissingAuthorizer> {
        let brokers = image.brokers().values().filter_map(|broker| {
            let class = registered(broker)?.remove("authorizer.class.name")?;
            Some((broker.id, !class.is_empty()))
        });
        self.judge(&Vec::from_iter(brokers))
    }

    /// `brokers` says of each whether it has an authorizer.
    fn judge(&mut self, brokers: &[(BrokerId, bool)]) -> Result<(), MissingAuthorizer> {
        let (mut enforcing, mut open_count) = (Vec::new(), 1);
        for (id, has_authorizer) in brokers {
            if *id == self.own {
                continue;
            }
            if !has_authorizer {
                self.once_open.insert(*id);
                open_count += 1;
            } else if !self.once_open.contains(id) {
                enforcing.push(id.0);
            }
        }
        match enforcing.len() < open_count {
            true => Ok(()),
            false => Err(MissingAuthorizer(enforcing)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The verdict of broker 1 after these images. Each says which of the brokers 1, 2, ... have an authorizer.
    fn verdict(images: &[&[bool]]) -> Result<(), MissingAuthorizer> {
        let mut watch = EnforcementWatch {
            own: BrokerId(1),
            once_open: BTreeSet::new(),
        };
        images.iter().try_for_each(|image| {
            watch.judge(&Vec::from_iter((1..).map(BrokerId).zip(image.iter().copied())))
        })
    }

    /// Breaks in production: through one broker with an incomplete file, any user sets the super user's password.
    #[test]
    fn a_broker_does_not_serve_beside_brokers_that_enforce_acls() {
        assert_eq!(
            verdict(&[&[true, true, true]]),
            Err(MissingAuthorizer(vec![2, 3]))
        );
        // It was the first of a new cluster.
        assert_eq!(
            verdict(&[&[false], &[false, true]]),
            Err(MissingAuthorizer(vec![2]))
        );
    }

    /// Breaks in production: brokers stop in a rolling restart that turns authorization on, or two stop when a third with one joins.
    #[test]
    fn an_open_cluster_keeps_running() {
        assert_eq!(verdict(&[&[true]]), Ok(()));
        assert_eq!(verdict(&[&[false, false], &[false, false, true]]), Ok(()));
        assert_eq!(
            verdict(&[&[false; 3], &[false, true, false], &[false, true, true]]),
            Ok(())
        );
    }
}
