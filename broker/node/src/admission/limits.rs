//! Applies the broker's configuration and the cluster's quotas to [`Admissions`].

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use config::BrokerDynamic;
use metadata::client_quota::ClientQuotas;

use super::admissions::Admissions;
use super::connection_rates::RateLimits;
use super::quota::Limits;
use crate::Node;
use crate::machine::descriptors;

/// Sets the limits. Needs a reactor. Hosts with their own limit may be names; those limits apply once the
/// names are resolved.
pub fn apply_config(node: &Node, dynamic: &BrokerDynamic) {
    let (admissions, memory) = (&node.admissions, &node.memory);
    let mut by_ip = BTreeMap::new();
    let mut names = Vec::new();
    for (host, count) in &dynamic.connection_count_by_host {
        match host.parse::<IpAddr>() {
            Ok(ip) => drop(by_ip.insert(ip.to_canonical(), *count)),
            Err(_) => names.push((host.clone(), *count)),
        }
    }
    let limits = Limits {
        // The logs need descriptors, too.
        connections: memory
            .connection_count(dynamic)
            .min(descriptors::connections_max(&node.config)),
        connections_per_ip: dynamic.connection_count_per_ip,
        connections_by_ip: by_ip,
        creation_rate: dynamic.connection_creation_rate,
        by_listener: dynamic.connection_limits_by_listener.clone(),
    };
    let revision = admissions.set_limits(&limits, &names);
    if let Some(revision) = revision.filter(|_| !names.is_empty()) {
        reactor::spawn(look_up(admissions.clone(), revision, limits, names)).detach();
    }
}

async fn look_up(admissions: Arc<Admissions>, revision: u64, mut limits: Limits, names: Vec<(String, u32)>) {
    let is_complete = add_addresses(
        "max.connections.per.ip.overrides",
        names,
        &mut limits.connections_by_ip,
    );
    let is_complete = is_complete.await;
    admissions.complete_limits(revision, limits);
    if !is_complete {
        admissions.retry_look_up(revision);
    }
}

/// Applies the cluster's quotas for new connections. Needs a reactor. Hosts may be names, as above.
pub fn apply_quotas(admissions: &Arc<Admissions>, quotas: &ClientQuotas) {
    let mut limits = RateLimits {
        default: quotas.default_connection_rate(),
        by_ip: BTreeMap::new(),
    };
    let mut names = Vec::new();
    for (host, rate) in quotas.connection_rates() {
        match host.parse::<IpAddr>() {
            Ok(ip) => drop(limits.by_ip.insert(ip.to_canonical(), rate)),
            Err(_) => names.push((host.to_owned(), rate)),
        }
    }
    let revision = admissions.set_rates(limits.clone());
    if names.is_empty() {
        return;
    }
    let admissions = admissions.clone();
    reactor::spawn(async move {
        add_addresses("connection_creation_rate", names, &mut limits.by_ip).await;
        admissions.complete_rates(revision, limits);
    })
    .detach();
}

/// Resolves names, and adds their limits by address. Returns whether all have an address.
async fn add_addresses<T: Copy>(
    setting: &str,
    names: Vec<(String, T)>,
    by_ip: &mut BTreeMap<IpAddr, T>,
) -> bool {
    let mut is_complete = true;
    for (host, limit) in names {
        match reactor::resolve(&host, 0).await {
            Ok(found) => by_ip.extend(
                found
                    .into_iter()
                    .map(|address| (address.ip().to_canonical(), limit)),
            ),
            Err(error) => {
                tracing::warn!(host, %error, "{setting}: cannot resolve the host: its limit is ignored");
                is_complete = false;
            }
        }
    }
    is_complete
}
