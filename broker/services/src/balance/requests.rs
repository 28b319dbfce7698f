//! The admin API. Every broker answers for its own report, and the controller's broker answers the rest.

use std::rc::Rc;
use std::time::Duration;

use balancer::{BalanceRequest, BalanceResponse, Status, Steps};
use metadata::controller::BalanceCommand;
use reactor::mailbox;
use service_calls::{BalanceCall, ServiceJob};
use types::{BrokerId, Offset, Refusal};

use super::background::BackgroundBalancer;
use super::forwarding::{forward, no_controller};
use super::host::Host;
use super::report::report;
use super::round::{ROUND_TIMEOUT, round};
use super::term::Term;
use super::{decommission, facts};
use crate::jobs::{self, JobKind};
use crate::local::of_controller;

/// How long a status waits for a running plan. Then it is that of the last turn. The console waits 5 s.
const STATUS_WAIT: Duration = Duration::from_secs(2);
/// How long a preview or a change waits for its turn. More than a plan for 100,000 partitions takes.
const QUEUE_TIMEOUT: Duration = Duration::from_secs(8);
/// Traffic is the difference of two reports. A balancer without earlier ones takes them this far apart.
const TRAFFIC_SAMPLE: Duration = Duration::from_secs(2);

/// Runs as long as the main thread.
pub async fn serve(host: Rc<Host>, calls: mailbox::Receiver<ServiceJob<BalanceCall, BalanceResponse>>) {
    jobs::serve(calls, kind_of, move |call| answer(host.clone(), call)).await;
}

/// Waits in a queue. After the timeout nothing has changed, and the client retries.
pub async fn queued<T>(waiting: impl Future<Output = T>) -> Result<T, Refusal> {
    let waited = reactor::timeout(QUEUE_TIMEOUT, waiting).await;
    waited.map_err(|_| planning())
}

/// The balancer of the running term, or else a temporary one without reports.
pub async fn current_balancer(host: &Rc<Host>) -> Result<Rc<BackgroundBalancer>, Refusal> {
    let image = host.image().await?;
    Ok(match Term::ensure(host, &image) {
        Some(term) => term.balancer.clone(),
        None => Rc::new(BackgroundBalancer::new(&host.node)),
    })
}

fn kind_of(call: &BalanceCall) -> JobKind {
    match call.request {
        BalanceRequest::Report => JobKind::OfBroker,
        BalanceRequest::Status { .. } => JobKind::Question,
        BalanceRequest::Decommission { .. }
        | BalanceRequest::CancelDecommission { .. }
        | BalanceRequest::NoteThrottles { .. } => JobKind::Change,
    }
}

async fn answer(host: Rc<Host>, call: BalanceCall) -> Result<BalanceResponse, Refusal> {
    // The futures are boxed, because the compiler limits the depth of types.
    let status = match (call.request, host.controller_epoch()) {
        (BalanceRequest::Report, _) => {
            let report = Box::pin(report(&host.node, &host.main)).await;
            return report.map(BalanceResponse::Report).ok_or_else(Refusal::busy);
        }
        (_, None) if call.is_forwarded => return Err(no_controller()),
        (request, None) => return Box::pin(forward(&host, &request)).await,
        (BalanceRequest::Status { with_preview }, Some(_)) => {
            let preview = match with_preview {
                true => Some(Box::pin(preview(&host)).await?),
                false => None,
            };
            let status = Box::pin(status(&host)).await?;
            Status { preview, ..status }
        }
        (
            BalanceRequest::Decommission {
                selection,
                validate_only,
            },
            Some(epoch),
        ) => match validate_only {
            true => Box::pin(decommission::validate(&host, selection)).await?,
            false => Box::pin(decommission::order(&host, epoch, selection)).await?,
        },
        (BalanceRequest::CancelDecommission { selection }, Some(epoch)) => {
            Box::pin(decommission::cancel(&host, epoch, selection)).await?
        }
        (
            BalanceRequest::NoteThrottles {
                bytes_per_second,
                brokers,
                topics,
            },
            Some(epoch),
        ) => {
            let note = BalanceCommand::NoteThrottles {
                bytes_per_second,
                brokers: brokers.into_iter().map(BrokerId).collect(),
                topics,
            };
            host.command(epoch, note).await.map_err(of_controller)?;
            return Ok(BalanceResponse::Done);
        }
    };
    Ok(BalanceResponse::Status(Box::new(status)))
}

async fn status(host: &Rc<Host>) -> Result<Status, Refusal> {
    let image = host.image().await?;
    let settings = facts::settings(&host.node.config, &image);
    if !facts::has_work(&host.node.config, &image) {
        return Ok(Status {
            settings,
            ..Status::default()
        });
    }
    let term = Term::ensure(host, &image).ok_or_else(no_controller)?;
    let balancer = &term.balancer;
    let is_fresh = |last: &(Offset, Status)| term.has_turned() && last.0 >= image.position().offset;
    if let Some((_, status)) = balancer.last_status().filter(is_fresh) {
        return Ok(status);
    }
    let waiting = async {
        term.first_turn().await;
        balancer.access().await
    };
    match reactor::timeout(STATUS_WAIT, waiting).await {
        Ok(access) => Ok(access.status(&host.image().await?).await),
        Err(_) => {
            let (_, last) = balancer.last_status().ok_or_else(planning)?;
            Ok(Status { settings, ..last })
        }
    }
}

/// Requests that arrive during a preview share its result.
async fn preview(host: &Rc<Host>) -> Result<Steps, Refusal> {
    let asked_at = reactor::now();
    let _slot = queued(host.previews.reserve(1)).await?;
    let last = host.last_preview.borrow().clone();
    if let Some((_, steps)) = last.filter(|(ready_at, _)| *ready_at > asked_at) {
        return Ok(steps);
    }
    let balancer = current_balancer(host).await?;
    let lacks_traffic = balancer.age() < TRAFFIC_SAMPLE;
    round(host, &balancer, ROUND_TIMEOUT).await;
    if lacks_traffic {
        reactor::sleep(TRAFFIC_SAMPLE).await;
        round(host, &balancer, ROUND_TIMEOUT).await;
    }
    let access = queued(balancer.access()).await?;
    let image = host.image().await?;
    let steps = access
        .run(&image, |balancer, now, facts| balancer.preview(now, facts))
        .await;
    host.last_preview.replace(Some((reactor::now(), steps.clone())));
    Ok(steps)
}

fn planning() -> Refusal {
    Refusal::new(
        Refusal::busy().code,
        "The balancer is computing a plan. Try again.",
    )
}
