//! Configuration of the store that `ringlog.store` names.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use config::{BrokerConfig, DirectoryUse, PlannedMove, StoreUrl};
use metadata::quorum::{ReplicaKey, Timers, Voter, VoterSet};
use metadata::store::kraft::QuorumConfig;
#[cfg(feature = "etcd")]
use metadata::store::kv::etcd::EtcdConfig;
#[cfg(feature = "zookeeper")]
use metadata::store::kv::zookeeper::{SecretAccess, ZooKeeperConfig};
use metadata::store::{ClusterSecret, StoreConfig, switch};
#[cfg(any(feature = "etcd", feature = "zookeeper"))]
use metadata::store::{kv::StoreCertificates, shared::SharedConfig};
use net::member_proof::{earlier_secret_of, secret_of};
use node::cluster::connector::Connector;
use node::log_dirs::directory_use;
use security::tls::Certificates;
#[cfg(any(feature = "etcd", feature = "zookeeper"))]
use security::tls::{StoreTls, StoreTlsError, StoreTlsFiles};
use types::BrokerId;

use crate::quorum_wire::{Meeting, WireNetwork};

/// Why a store cannot be configured.
#[derive(Debug, thiserror::Error)]
pub enum StoreConfigError {
    #[error("ringlog.store: this build has no {0}")]
    NotBuilt(&'static str),
    #[cfg(any(feature = "etcd", feature = "zookeeper"))]
    #[error(transparent)]
    Tls(#[from] StoreTlsError),
    #[error(
        "this broker's directory is new, so it cannot know whether the cluster has moved. Start it with the cluster's present store in \
         ringlog.store, and without ringlog.store.next"
    )]
    NewDuringMove,
    #[error("{0} is set without {1}")]
    Alone(&'static str, &'static str),
}

/// The secret that the operator has configured. Otherwise it is empty: etcd and ZooKeeper keep one for the cluster.
pub fn cluster_secret(config: &BrokerConfig) -> ClusterSecret {
    match &config.cluster_secret {
        Some(text) => ClusterSecret::configured(
            secret_of(text),
            earlier_secret_of(text),
            config.cluster_secret_required,
        ),
        None => ClusterSecret::default(),
    }
}

/// Timeline otherwise: a broker gets an empty disk after a move, and founds a second cluster in the previous store.
pub fn check_planned_move(config: &BrokerConfig) -> Result<(), StoreConfigError> {
    let is_new = |dir: &PathBuf| matches!(directory_use(dir), DirectoryUse::New | DirectoryUse::Formatted);
    match config.planned_move.is_some() && config.log_dirs.first().is_some_and(is_new) {
        true => Err(StoreConfigError::NewDuringMove),
        false => Ok(()),
    }
}

/// The store that the first of `log.dirs` uses. During a move, the directory records which of both that is.
pub fn in_use(config: &BrokerConfig) -> &StoreUrl {
    let Some(PlannedMove { from, to, .. }) = &config.planned_move else {
        return &config.store;
    };
    let recorded = config.log_dirs.first().and_then(|dir| switch::recorded(dir));
    if recorded.as_deref() == Some(to.scheme()) {
        to
    } else {
        from
    }
}

/// `dir` is the first of `log.dirs`. `has_records`: partitions exist in one of them. At `meeting` the control
/// listener finds the quorum's replica, and `connector` reaches those of other voters. `certificates` gets
/// those for etcd or ZooKeeper.
#[cfg_attr(not(any(feature = "etcd", feature = "zookeeper")), allow(unused_variables))]
pub fn configured(
    config: &BrokerConfig,
    url: &StoreUrl,
    dir: &Path,
    has_records: bool,
    meeting: Meeting,
    connector: &Connector,
    certificates: &Arc<Certificates>,
) -> Result<StoreConfig, StoreConfigError> {
    #[cfg(any(feature = "etcd", feature = "zookeeper"))]
    let shared = SharedConfig {
        prefix: config.store_prefix.clone(),
        lease: Duration::from_millis(config.store_lease_ms),
        dir: Some(dir.to_owned()),
    };
    match url {
        StoreUrl::Embedded => Ok(StoreConfig::Embedded { dir: dir.to_owned() }),
        #[cfg(feature = "etcd")]
        StoreUrl::Etcd(endpoints) => {
            let etcd = EtcdConfig {
                endpoints: endpoints.clone(),
                tls: store_tls(etcd_files(config)?, certificates)?,
                user: config.store_access.etcd_user.clone(),
            };
            Ok(StoreConfig::Etcd { etcd, shared })
        }
        #[cfg(feature = "zookeeper")]
        StoreUrl::ZooKeeper(endpoints, chroot) => {
            let (security, user) = (
                &config.store_access.zookeeper,
                &config.store_access.zookeeper_user,
            );
            let sasl_user = security.sasl_user.as_ref();
            let zookeeper = ZooKeeperConfig {
                endpoints: endpoints.clone(),
                tls: store_tls(security.tls.clone().map(StoreTlsFiles::ZooKeeper), certificates)?,
                user: user.clone(),
                sasl_user: sasl_user.map(|(name, password)| (name.clone(), password.reveal().to_owned())),
                protects_znodes: security.sets_acl == Some(true) || user.is_some(),
                secret_access: match security.sets_acl {
                    None if security.has_identity() || user.is_some() => SecretAccess::Closed,
                    Some(true) => SecretAccess::Closed,
                    Some(false) if security.has_identity() && user.is_none() => SecretAccess::Open,
                    None | Some(false) => SecretAccess::Unchanged,
                },
            };
            let prefix = format!("{chroot}/{}", shared.prefix.trim_start_matches('/'));
            let shared = SharedConfig { prefix, ..shared };
            Ok(StoreConfig::ZooKeeper { zookeeper, shared })
        }
        StoreUrl::Quorum(voters) => Ok(StoreConfig::Quorum(QuorumConfig {
            dir: dir.to_owned(),
            voters: VoterSet::new(voters.iter().map(|(id, endpoint)| Voter {
                key: ReplicaKey::of(BrokerId(*id)),
                endpoint: endpoint.clone(),
            })),
            has_records,
            timers: timers(config),
            network: Arc::new(WireNetwork {
                meeting,
                connector: connector.clone(),
                bootstrap_servers: config.quorum_bootstrap.clone(),
            }),
        })),
        #[cfg(not(all(feature = "etcd", feature = "zookeeper")))]
        other => Err(StoreConfigError::NotBuilt(other.scheme())),
    }
}

/// After a power failure, some machines start later than others.
const FOUNDING_PAUSE: Duration = Duration::from_secs(5);

fn timers(config: &BrokerConfig) -> Timers {
    let timing = &config.quorum;
    let fetch = Duration::from_millis(timing.fetch_ms);
    Timers {
        election: Duration::from_millis(timing.election_ms),
        fetch,
        // Several fetches fit into the time after which a leader is given up, and into a session.
        fetch_wait: (fetch / 5).min(Duration::from_millis(config.cluster.session_timeout_ms) / 10),
        request: Duration::from_millis(timing.request_ms),
        retry: Duration::from_millis(timing.retry_ms),
        // The only initial voter always listens for as long as running voters need to contact it.
        founding: match config.expects_added_voters() {
            true => FOUNDING_PAUSE,
            false => Duration::ZERO,
        },
        ..Timers::default()
    }
}

#[cfg(any(feature = "etcd", feature = "zookeeper"))]
fn store_tls(
    files: Option<StoreTlsFiles>,
    certificates: &Arc<Certificates>,
) -> Result<Option<Arc<dyn StoreCertificates>>, StoreTlsError> {
    let Some(files) = files else { return Ok(None) };
    Ok(Some(Arc::new(StoreTls::read(files, certificates)?)))
}

#[cfg(feature = "etcd")]
fn etcd_files(config: &BrokerConfig) -> Result<Option<StoreTlsFiles>, StoreConfigError> {
    const CERTIFICATE: &str = StoreTlsFiles::ETCD_CERTIFICATE;
    const KEY: &str = StoreTlsFiles::ETCD_KEY;
    let access = &config.store_access;
    let identity = match (&access.etcd_certificate_file, &access.etcd_key_file) {
        (Some(certificate), Some(key)) => Some((certificate.clone(), key.clone())),
        (None, None) => None,
        (Some(_), None) => return Err(StoreConfigError::Alone(CERTIFICATE, KEY)),
        (None, Some(_)) => return Err(StoreConfigError::Alone(KEY, CERTIFICATE)),
    };
    match access.etcd_ca_file.clone() {
        Some(ca) => Ok(Some(StoreTlsFiles::Etcd { ca, identity })),
        None if identity.is_some() => Err(StoreConfigError::Alone(CERTIFICATE, StoreTlsFiles::ETCD_CA)),
        None => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use config::Settings;

    use super::*;

    /// Breaks in production: each test container waits five seconds. Or a voter with a new disk founds a second cluster
    /// while the machines of the others still boot.
    #[test]
    fn only_a_voter_that_expects_others_waits_for_their_machines() {
        for (voter, pause) in [
            ("controller.quorum.voters=1@localhost:2", Duration::ZERO),
            ("controller.quorum.voters=1@broker:2", Duration::ZERO),
            ("ringlog.store=quorum://1@127.0.0.1:2", Duration::ZERO),
            ("ringlog.store=quorum://1@broker:2", FOUNDING_PAUSE),
        ] {
            let mut settings = Settings::default();
            settings.add_pair(voter).unwrap();
            let (config, _) = BrokerConfig::for_directory(settings, &|_| DirectoryUse::New).unwrap();
            assert_eq!(config.store.scheme(), "quorum");
            assert_eq!(timers(&config).founding, pause, "{voter}");
        }
    }
}
