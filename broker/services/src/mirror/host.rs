//! The state that the mirror's tasks on the main thread share, and their questions to other brokers.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use client::{AskError, Cluster};
use config::MirrorLink;
use metadata::controller::{ApiError, MirrorChange, NamedResult};
use mirror::{Detail, MirrorRequest, MirrorResponse, PartitionProgress, Problem, ProblemKind, Refusal};
use node::Node;
use shard::{Router, Shard};
use types::{BrokerId, ErrorCode};
use uuid::Uuid;

use super::catalog::{self, SourceTopics};
use super::copy::Copiers;
use super::link_task::{LinkReports, LinkTask};
use super::{local, source};
use crate::Broker;
use crate::local::{BROKER_TIMEOUT, KeptClient};

/// A little more than the local client waits for one broker, so that it notices a dead connection itself.
const QUESTION_TIMEOUT: Duration = Duration::from_millis(2_500);

pub struct Host {
    pub node: Arc<Node>,
    pub main: Rc<Router>,
    pub reports: Arc<LinkReports>,
    /// By the name of the link. Empty unless this broker is the controller.
    pub link_tasks: RefCell<BTreeMap<String, Rc<LinkTask>>>,
    copiers: Arc<Copiers>,
    /// Only for short questions, because a connection answers in order.
    brokers: KeptClient,
    /// The brokers that sources have named, by [`MirrorLink::source`]. So a new address must answer by itself.
    source_brokers: RefCell<BTreeMap<String, BTreeMap<i32, String>>>,
}

impl Host {
    pub fn new(broker: &Broker<'_>, copiers: Arc<Copiers>, reports: Arc<LinkReports>) -> Host {
        Host {
            node: broker.node.clone(),
            main: broker.main.clone(),
            reports,
            link_tasks: RefCell::default(),
            copiers,
            brokers: KeptClient::new(BROKER_TIMEOUT),
            source_brokers: RefCell::default(),
        }
    }

    /// Without a live session, another broker may have become the controller.
    pub fn is_controller(&self) -> bool {
        let node = &self.node;
        node.control.controller_broker() == Some(node.id) && node.session.is_live(reactor::now())
    }

    /// An interval, as far as `ringlog.mirror.refresh.ms` allows it.
    pub fn interval(&self, usual: Duration) -> Duration {
        usual.min(Duration::from_millis(self.node.config.mirror.refresh_ms))
    }

    pub async fn change(
        &self,
        link: &MirrorLink,
        change: MirrorChange,
    ) -> Result<Vec<NamedResult<()>>, ApiError> {
        local::command(&self.main, link, change).await
    }

    /// Returns `kept`, or connects to the link's source. A caller keeps the client only while it works.
    pub async fn source(&self, link: &MirrorLink, kept: Option<Cluster>) -> Result<Cluster, Problem> {
        let cluster = match kept {
            Some(cluster) => cluster,
            None => {
                let known = self.source_brokers.borrow().get(&link.source).cloned();
                let addresses = source::addresses(link, &known.unwrap_or_default()).join(",");
                Box::pin(source::connect_to_link(&self.node, link, &addresses)).await?
            }
        };
        self.source_brokers
            .borrow_mut()
            .insert(link.source.clone(), cluster.brokers());
        Ok(cluster)
    }

    /// Connects to the link's source, and lists its topics.
    pub async fn list_source_topics(&self, link: &MirrorLink) -> Result<(Cluster, SourceTopics), Problem> {
        let source = self.source(link, None).await?;
        let topics = catalog::list_source_topics(&source, link).await?;
        Ok((source, topics))
    }

    /// The client of this cluster in `kept`. It connects at the first call.
    pub async fn local<'a>(&self, kept: &'a mut Option<Cluster>) -> Result<&'a Cluster, Problem> {
        let cluster = match kept.take() {
            Some(cluster) => cluster,
            None => self.connect().await.map_err(|error| {
                let cause = format!("Broker {} cannot connect to itself: {error}.", self.node.id);
                Problem::new(
                    ProblemKind::Other,
                    cause,
                    "Check its file descriptors and its loopback interface.",
                )
            })?,
        };
        Ok(kept.insert(cluster))
    }

    /// Closes the connections of [`Host::ask`].
    pub fn disconnect(&self) {
        self.brokers.disconnect();
    }

    /// Sends `Progress` or `LinkTask` to a broker, which may be this one. The error is a phrase for the operator.
    pub async fn ask(&self, broker: BrokerId, request: MirrorRequest) -> Result<MirrorResponse, String> {
        let asking = async {
            match broker == self.node.id {
                true => self.answer(request).await.map_err(|refusal| refusal.message),
                false => Box::pin(self.ask_other(broker, &request))
                    .await
                    .map_err(|error| error.to_string()),
            }
        };
        let answer = reactor::timeout(QUESTION_TIMEOUT, asking).await;
        answer.unwrap_or_else(|_| Err(format!("no response within {QUESTION_TIMEOUT:?}")))
    }

    /// Answers a question of a broker. It asks no other broker in turn.
    pub async fn answer(&self, request: MirrorRequest) -> Result<MirrorResponse, Refusal> {
        match request {
            MirrorRequest::Progress { link, topics, detail } => Ok(MirrorResponse::Progress(
                self.progress(link, topics, detail).await,
            )),
            MirrorRequest::LinkTask { link, refreshes } if self.is_controller() => {
                if let Some(link_task) = self.link_tasks.borrow().get(&link).filter(|_| refreshes) {
                    link_task.refresh();
                }
                Ok(MirrorResponse::LinkTask(Box::new(self.reports.status(&link))))
            }
            _ => Err(Refusal::new(
                ErrorCode::NotController,
                "The broker is not the controller",
            )),
        }
    }

    async fn progress(
        &self,
        link: String,
        topics: Option<Vec<Uuid>>,
        detail: Detail,
    ) -> Vec<PartitionProgress> {
        let copiers = self.copiers.clone();
        let ask = move |shard: Rc<Shard>| async move {
            copiers.progress(shard, &link, topics.as_deref(), detail).await
        };
        let of_shards = self.main.everywhere(ask).await;
        of_shards.into_iter().flatten().flatten().collect()
    }

    async fn ask_other(&self, broker: BrokerId, request: &MirrorRequest) -> Result<MirrorResponse, AskError> {
        let cluster = self.brokers.get(&self.node, &self.main).await?;
        cluster.mirror_at(broker.0, request).await
    }

    async fn connect(&self) -> Result<Cluster, AskError> {
        // Boxed, because the compiler limits the depth of types.
        Box::pin(local::connect(&self.node, &self.main)).await
    }
}
