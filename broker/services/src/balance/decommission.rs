//! Checks a decommission or its cancellation with the rules, and passes the orders to the controller.

use std::rc::Rc;
use std::time::Duration;

use balancer::{Facts, Orders, Selection, Status};
use config::{Decommission, StoreUrl};
use futures_util::future::join;
use metadata::controller::BalanceCommand;
use types::{ControllerEpoch, LeanSort, Refusal};

use super::background::{Access, BackgroundBalancer};
use super::host::Host;
use super::requests::{current_balancer, queued};
use super::round::{ROUND_TIMEOUT, round};
use super::votes;
use crate::local::of_controller;

/// A script decommissions a broker right after it has removed it from the quorum. The main thread learns of that within this time.
const VOTERS_DELAY: Duration = Duration::from_millis(300);

/// Returns the status with the orders.
pub async fn order(host: &Rc<Host>, epoch: ControllerEpoch, selection: Selection) -> Result<Status, Refusal> {
    let _slot = queued(host.orders.reserve(1)).await?;
    let balancer = informed_balancer(host).await?;
    let access = queued(balancer.access()).await?;
    let image = host.image().await?;
    let checking = access.run(&image, move |balancer, now, facts| {
        Ok::<_, Refusal>((
            balancer.decommission(now, facts, &selection)?,
            facts.voters.clone(),
        ))
    });
    let (orders, voters) = checking.await?;
    // Boxed, because the compiler limits the depth of types.
    Box::pin(votes::hand_over(host, epoch, &image, &voters, &orders.handovers)).await?;
    send(host, epoch, &access, orders).await
}

/// Changes nothing. The status lists the decommissions as they would be, and has no steps for the new ones.
pub async fn validate(host: &Rc<Host>, selection: Selection) -> Result<Status, Refusal> {
    let _slot = queued(host.orders.reserve(1)).await?;
    let balancer = informed_balancer(host).await?;
    let access = queued(balancer.access()).await?;
    let image = host.image().await?;
    let checking = access.run(&image, move |balancer, now, facts| {
        let orders = balancer.decommission(now, facts, &selection)?;
        let imagined = Facts {
            decommissions: with_orders(facts.decommissions.clone(), &orders),
            ..facts.clone()
        };
        Ok(with_warnings(balancer.status(now, &imagined), orders.warnings))
    });
    checking.await
}

/// Returns the status without the orders.
pub async fn cancel(
    host: &Rc<Host>,
    epoch: ControllerEpoch,
    selection: Selection,
) -> Result<Status, Refusal> {
    let _slot = queued(host.orders.reserve(1)).await?;
    let balancer = current_balancer(host).await?;
    let access = queued(balancer.access()).await?;
    let image = host.image().await?;
    let checking = access.run(&image, move |balancer, _, facts| {
        balancer.cancel_decommission(facts, &selection)
    });
    send(host, epoch, &access, checking.await?).await
}

/// A balancer with fresh reports. The last round may be older than the broker that is to take the replicas.
async fn informed_balancer(host: &Rc<Host>) -> Result<Rc<BackgroundBalancer>, Refusal> {
    let balancer = current_balancer(host).await?;
    let delay = match host.node.config.store {
        StoreUrl::Quorum(_) => VOTERS_DELAY,
        _ => Duration::ZERO,
    };
    join(round(host, &balancer, ROUND_TIMEOUT), reactor::sleep(delay)).await;
    Ok(balancer)
}

/// Cancellations go first, because the check of the new orders has counted on those brokers.
async fn send(
    host: &Host,
    epoch: ControllerEpoch,
    access: &Access<'_>,
    orders: Orders,
) -> Result<Status, Refusal> {
    if !orders.cancelled.is_empty() {
        let command = BalanceCommand::CancelDecommission(orders.cancelled);
        host.command(epoch, command).await.map_err(of_controller)?;
    }
    if !orders.added.is_empty() {
        let command = BalanceCommand::Decommission(orders.added);
        host.command(epoch, command).await.map_err(of_controller)?;
    }
    let status = access.status(&host.image().await?).await;
    Ok(with_warnings(status, orders.warnings))
}

fn with_warnings(mut status: Status, warnings: Vec<String>) -> Status {
    status.warnings.extend(warnings);
    status
}

/// The decommissions that the controller would have after these orders. A decommission cancels only whole brokers.
fn with_orders(mut all: Vec<Decommission>, orders: &Orders) -> Vec<Decommission> {
    all.retain(|known| !orders.cancelled.iter().any(|(broker, _)| *broker == known.broker));
    for added in &orders.added {
        match all.iter_mut().find(|known| known.broker == added.broker) {
            None => all.push(added.clone()),
            Some(known) if added.directories.is_empty() => known.clone_from(added),
            Some(known) if known.directories.is_empty() => {}
            Some(known) => {
                known.directories.retain(|one| !added.directories.contains(one));
                known.directories.extend_from_slice(&added.directories);
            }
        }
    }
    all.lean_sort_by_key(|one| one.broker);
    all
}

#[cfg(test)]
mod tests {
    use config::DecommissionedDirectory;
    use types::{BrokerId, DirectoryId};
    use uuid::Uuid;

    use super::*;

    fn of(broker: i32, directories: &[u128]) -> Decommission {
        let directory = |id: &u128| DecommissionedDirectory {
            id: DirectoryId(Uuid::from_u128(*id)),
            path: format!("/data/{id}"),
        };
        Decommission {
            broker: BrokerId(broker),
            directories: directories.iter().map(directory).collect(),
            is_by_range: false,
        }
    }

    /// Breaks in production: the confirmation of a decommission shows other replicas than those that will move.
    #[test]
    fn a_dry_run_shows_the_orders_as_the_controller_would_keep_them() {
        let known = vec![of(2, &[101]), of(3, &[102]), of(4, &[]), of(5, &[])];
        let orders = Orders {
            added: vec![of(1, &[]), of(2, &[101, 103]), of(3, &[]), of(4, &[104])],
            cancelled: vec![(BrokerId(5), Vec::new())],
            ..Orders::default()
        };
        let expected = [of(1, &[]), of(2, &[101, 103]), of(3, &[]), of(4, &[])];
        assert_eq!(with_orders(known, &orders), expected);
    }
}
