//! Resolves the names of the brokers and of the metadata store before they are needed.
//!
//! A failover connects brokers that may never have been connected. The name server may have failed together with the former leader.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use config::{BrokerConfig, StoreUrl};
use metadata::image::ClusterImage;
use metadata::service::CONTROL_LISTENER;
use reactor::sync::lock;
use types::BrokerEpoch;

/// The lookup after a registration may still get the former address. Kubernetes' name server caches it for this time.
const REFRESH_INTERVAL: Duration = Duration::from_secs(30);

/// The host names to resolve in advance. All threads of a broker share them.
#[derive(Clone, Debug, Default)]
pub struct MemberNames(Arc<Hosts>);

#[derive(Debug, Default)]
struct Hosts {
    inter_broker_listener: String,
    of_store: Vec<String>,
    /// A new registration often comes with a new address.
    of_brokers: Mutex<BTreeSet<(String, BrokerEpoch)>>,
}

impl MemberNames {
    pub(super) fn new(config: &BrokerConfig) -> MemberNames {
        let of_store = match &config.store {
            StoreUrl::Embedded => Vec::new(),
            StoreUrl::Etcd(members) | StoreUrl::ZooKeeper(members, _) => {
                members.iter().map(|member| member.host.clone()).collect()
            }
            StoreUrl::Quorum(voters) => voters.iter().map(|(_, voter)| voter.host.clone()).collect(),
        };
        MemberNames(Arc::new(Hosts {
            inter_broker_listener: config.replication.listener.clone(),
            of_store,
            of_brokers: Mutex::default(),
        }))
    }

    /// Resolves the names of the brokers that have become live.
    pub(super) fn follow(&self, image: &ClusterImage) {
        if self.is_alone() {
            return;
        }
        let mut live = BTreeSet::new();
        for broker in image.nodes().values().filter(|broker| !broker.fenced) {
            let for_brokers = broker
                .endpoint(&self.0.inter_broker_listener)
                .or(broker.endpoints.first());
            let endpoints = for_brokers.into_iter().chain(broker.endpoint(CONTROL_LISTENER));
            live.extend(endpoints.map(|endpoint| (endpoint.host.clone(), broker.epoch)));
        }
        let before = std::mem::replace(&mut *lock(&self.0.of_brokers), live.clone());
        for (host, _) in live.difference(&before) {
            reactor::refresh_name(host);
        }
    }

    /// Runs as long as the broker.
    pub async fn refresh(self) {
        while !self.is_alone() {
            let mut hosts: BTreeSet<String> = self.0.of_store.iter().cloned().collect();
            hosts.extend(lock(&self.0.of_brokers).iter().map(|(host, _)| host.clone()));
            for host in hosts {
                reactor::refresh_name(&host);
            }
            reactor::sleep(REFRESH_INTERVAL).await;
        }
    }

    fn is_alone(&self) -> bool {
        self.0.of_store.is_empty()
    }
}
