//! Asks all brokers which store they use and whether they are prepared for the next one, and begins a move.
//!
//! The operator's broker does this, not the controller, so that a status is also available while the cluster has none.

use std::rc::Rc;
use std::time::Duration;

use config::Endpoint;
use serde::{Deserialize, Serialize};
use types::{BrokerId, BrokerStore, DirectoryId, StoreAction, StoreStatus};
use uuid::Uuid;

use super::call_router::CallRouter;
use super::peers::Peers;
use super::port::CallError;
use super::probe::control_endpoint;
use super::shared_state::SharedState;
use super::wire::{Question, Reply};
use crate::controller::{FirstVoter, Request, StoreCommand, StoreMove, brokers_without_moves, last_move};
use crate::image::{BrokerImage, ClusterImage};
use crate::store::StoreConfig;

/// How long a broker tries its next store. A client of ZooKeeper may need seconds to find a server.
const CHECK_TIMEOUT: Duration = Duration::from_secs(4);
const ANSWER_TIMEOUT: Duration = Duration::from_secs(1);

/// One broker's answer.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct MemberStore {
    pub(super) cluster_id: String,
    pub(super) store: String,
    pub(super) last_move: Option<StoreMove>,
    pub(super) has_session: bool,
    incarnation_id: Uuid,
    /// The directory that would have its replica of a quorum.
    directory: Option<DirectoryId>,
    next: Option<String>,
    has_old_setting: bool,
    /// A digest of `ringlog.cluster.secret`. Brokers prove the secret of a shared store until they leave it, so a typo would show too late.
    secret_digest: Option<Vec<u8>>,
    /// Why it cannot use its next store.
    obstacle: Option<String>,
}

/// Asks a broker to try its next store.
#[derive(Clone, Copy)]
pub(super) struct Check {
    /// The operator's broker has written it to a shared store.
    pub(super) marker: Option<Uuid>,
}

/// This broker's answer.
pub(super) async fn answer(state: &SharedState, check: Option<Check>) -> MemberStore {
    let (image, relocation, with_check) = (state.image(), &state.relocation, check.is_some());
    let mut obstacle = None;
    if let Some(((_, next), Check { marker })) = relocation.next().zip(check) {
        let checked = async {
            next.check(&image, marker)
                .await
                .map_err(|error| error.to_string())?;
            check_voters(state, &image, &next.config).await
        };
        let checked = reactor::timeout(CHECK_TIMEOUT, checked).await;
        obstacle = checked
            .unwrap_or_else(|_| Err("it does not answer".to_owned()))
            .err();
    }
    MemberStore {
        cluster_id: image.cluster_id().to_owned(),
        store: relocation.store().kind().to_owned(),
        last_move: last_move(&image),
        has_session: state.session.is_live(reactor::now()),
        incarnation_id: state.me.incarnation_id,
        directory: state.me.log_dirs.first().copied(),
        next: relocation.next().map(|(address, _)| address.clone()),
        has_old_setting: relocation.has_old_setting(),
        secret_digest: state.me.secret.digest(image.cluster_id()).filter(|_| with_check),
        obstacle,
    }
}

/// Connects to each voter of a next quorum as this broker would after the move, and expects the voter's registered process there.
async fn check_voters(state: &SharedState, image: &ClusterImage, next: &StoreConfig) -> Result<(), String> {
    let (StoreConfig::Quorum(quorum), Some(peers)) = (next, state.relocation.peers.as_deref()) else {
        return Ok(());
    };
    // Behind NAT, a machine may be unable to reach its own public address. Then the other brokers try it.
    let is_alone = image
        .nodes()
        .values()
        .all(|node| node.id == state.me.id || node.fenced);
    let voters = quorum
        .voters
        .iter()
        .filter(|voter| is_alone || voter.key.id != state.me.id);
    let reached = voters.map(async |voter| {
        let (id, at) = (voter.key.id, &voter.endpoint);
        let expected = image.node(id).map(|node| node.incarnation_id);
        match ask(peers, at, None).await {
            Some(found) if Some(found.incarnation_id) == expected => Ok(()),
            Some(_) => Err(format!("another process than voter {id} answers at {at}")),
            None => Err(format!("voter {id} does not answer at {at}")),
        }
    });
    reactor::join_all(reached).await.into_iter().collect()
}

/// `None` without an answer, and from an earlier release.
pub(super) async fn ask(peers: &dyn Peers, at: &Endpoint, check: Option<Check>) -> Option<MemberStore> {
    let (with_check, marker) = (check.is_some(), check.and_then(|check| check.marker));
    let peer = reactor::timeout(ANSWER_TIMEOUT, peers.connect(at))
        .await
        .ok()?
        .ok()?;
    let asked = peer.ask(Question::Store { with_check, marker }.encode());
    let timeout = ANSWER_TIMEOUT + CHECK_TIMEOUT * u32::from(with_check);
    match Reply::decode(&reactor::timeout(timeout, asked).await.ok()?.ok()?) {
        Ok(Reply::Store(answer)) => Some(*answer),
        Ok(_) | Err(_) => None,
    }
}

/// Each registered broker with the answer of its registered process.
type Answers<'a> = [(&'a BrokerImage, Option<MemberStore>)];

pub(super) async fn run(
    router: &Rc<CallRouter>,
    state: &SharedState,
    action: StoreAction,
) -> Result<StoreStatus, CallError> {
    let (image, peers, with_check) = (state.image(), router.peers(), action != StoreAction::Status);
    let own_next = state.relocation.next().filter(|_| with_check);
    let marked = match own_next {
        Some((_, next)) => next.mark(&image).await,
        None => Ok(None),
    };
    let upload = marked.as_ref().ok().copied().flatten();
    let marker = upload.map(|upload| upload.id);
    let check = (with_check && marked.is_ok()).then_some(Check { marker });
    let asked = image.nodes().values().map(async |broker| {
        let answer = match (&peers, control_endpoint(broker)) {
            _ if broker.id == state.me.id => Some(answer(state, check).await),
            (Some(peers), Some(endpoint)) => ask(&**peers, &endpoint, check).await,
            _ => None,
        };
        (
            &**broker,
            answer.filter(|answer| answer.incarnation_id == broker.incarnation_id),
        )
    });
    let answers = reactor::join_all(asked).await;
    if let Some(((_, next), marker)) = own_next.zip(marker) {
        next.unmark(image.cluster_id(), marker).await;
    }
    let mut status = status(state, &answers);
    // Without a next store there is nothing to do. So the command can be repeated.
    let Some(address) = status.next().filter(|_| with_check).map(str::to_owned) else {
        return Ok(status);
    };
    status.obstacles = obstacles(&image, &answers, &address);
    let Some((own_address, next)) = own_next else {
        return Ok(status);
    };
    if let Err(error) = marked {
        let own = state.me.id;
        status
            .obstacles
            .push(format!("broker {own} cannot use {own_address}: {error}"));
    }
    let voters = first_voters(&next.config, &answers, &mut status.obstacles);
    if action == StoreAction::Move && status.obstacles.is_empty() {
        let prepared = || {
            let answered = answers
                .iter()
                .filter_map(|(broker, answer)| Some((broker.id, answer.as_ref()?)));
            answered.filter(|(_, answer)| answer.next.as_ref() == Some(&address))
        };
        let next = StoreMove {
            from: status.store.clone(),
            to: next.config.kind().to_owned(),
            address: address.clone(),
            importers: prepared().map(|(id, _)| id).collect(),
            upload,
            offset: 0,
            voters,
        };
        status.previous = Some(std::mem::replace(&mut status.store, next.to.clone()));
        let prepared = prepared().map(|(_, answer)| answer.incarnation_id).collect();
        router
            .call(Request::Store(StoreCommand::End { next, prepared }))
            .await?;
    }
    Ok(status)
}

fn status(state: &SharedState, answers: &Answers<'_>) -> StoreStatus {
    let moves = answers
        .iter()
        .filter_map(|(_, answer)| answer.as_ref()?.last_move.as_ref());
    let last = moves.max_by_key(|last| last.offset);
    let own = state.relocation.store().kind();
    let brokers = answers.iter().map(|(broker, answer)| BrokerStore {
        id: broker.id.0,
        is_fenced: broker.fenced,
        store: answer.as_ref().map(|answer| answer.store.clone()),
        next: answer.as_ref().and_then(|answer| answer.next.clone()),
        has_old_setting: answer.as_ref().is_some_and(|answer| answer.has_old_setting),
    });
    StoreStatus {
        store: last.map_or(own, |last| &last.to).to_owned(),
        previous: last.map(|last| last.from.clone()),
        has_controller: state.metrics().log_writes().refusal().is_none(),
        brokers: brokers.collect(),
        obstacles: Vec::new(),
    }
}

/// A fenced broker is none: it follows later, or stops with the remedy.
fn obstacles(image: &ClusterImage, answers: &Answers<'_>, address: &str) -> Vec<String> {
    let older: Vec<BrokerId> = brokers_without_moves(image).collect();
    let mut answered = answers
        .iter()
        .filter_map(|(broker, answer)| Some((broker.id, answer.as_ref()?)));
    let first = answered.find(|(_, answer)| answer.next.is_some());
    let of_broker = |(broker, answer): &(&BrokerImage, Option<MemberStore>)| {
        let why = match answer {
            _ if older.contains(&broker.id) => "has an earlier release: upgrade or unregister it".to_owned(),
            _ if image.broker(broker.id).is_none() => {
                "is a dedicated controller: make brokers the voters, and unregister it".to_owned()
            }
            None if broker.fenced => return None,
            None => "does not answer".to_owned(),
            Some(MemberStore { next: None, .. }) => format!("lacks ringlog.store.next={address}"),
            Some(MemberStore {
                next: Some(other), ..
            }) if other != address => {
                format!("has ringlog.store.next={other}, and another broker has {address}")
            }
            Some(answer) if first.is_some_and(|(_, first)| first.secret_digest != answer.secret_digest) => {
                format!("has another ringlog.cluster.secret than broker {}", first?.0)
            }
            Some(answer) => format!("cannot use {address}: {}", answer.obstacle.as_ref()?),
        };
        Some(format!("broker {} {why}", broker.id))
    };
    answers.iter().filter_map(of_broker).collect()
}

/// All voters must run, so that the first election needs no other broker.
fn first_voters(next: &StoreConfig, answers: &Answers<'_>, obstacles: &mut Vec<String>) -> Vec<FirstVoter> {
    let StoreConfig::Quorum(quorum) = next else {
        return Vec::new();
    };
    let mut voters = Vec::new();
    for voter in quorum.voters.iter() {
        let (id, Endpoint { host, port }) = (voter.key.id, voter.endpoint.clone());
        let found = answers.iter().find(|(broker, _)| broker.id == id);
        match found
            .and_then(|(broker, answer)| Some((control_endpoint(broker)?, answer.as_ref()?.directory?)))
        {
            None => obstacles.push(format!("voter {id} is no running broker of this cluster")),
            Some((at, _)) if at.port != port => obstacles.push(format!(
                "voter {id} has the address {}, but its control listener is at {at}",
                voter.endpoint
            )),
            Some((_, directory)) => voters.push(FirstVoter {
                id,
                directory,
                host,
                port,
            }),
        }
    }
    voters
}
