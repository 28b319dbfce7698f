//! The topics of a run, from their creation to their deletion.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

use cli::output::number::counted;
use cli::{CliError, output};
use client::{Cluster, Topic};
use futures_util::future::select;
use futures_util::{StreamExt, TryStreamExt, stream};
use types::ErrorCode;

use super::AT_ONCE;
use super::file::Workload;
use crate::flags::Creation;
use crate::run::Run;
use crate::setup::served_topic;

/// Records expire this long after the planned end of the run. The time of a backlog depends on the brokers, so it gets a day.
const EXPIRY_MARGIN: Duration = Duration::from_secs(3600);
const EXPIRY_MARGIN_OF_BACKLOG: Duration = Duration::from_secs(86_400);
/// `timeout` sends two signals, and the second one must not end the deletion.
const SIGNAL_BURST: Duration = Duration::from_secs(1);
const RETENTION: &str = "retention.ms";

pub struct Topics<'a> {
    cluster: &'a Cluster,
    /// The names of the run's topics and groups begin with this.
    prefix: String,
    is_kept: bool,
    /// The topics that may exist because of this run.
    created: RefCell<BTreeSet<String>>,
}

impl<'a> Topics<'a> {
    pub fn new(cluster: &'a Cluster, run: &Run, is_kept: bool) -> Topics<'a> {
        Topics {
            cluster,
            prefix: format!("ringlog-bench-{:08x}-", run.stamps.run_id as u32),
            is_kept,
            created: RefCell::default(),
        }
    }

    /// Returns at least one topic.
    pub async fn create(&self, creation: &Creation, workload: &Workload) -> Result<Vec<Topic>, CliError> {
        let creation = self.with_expiry(creation.clone(), workload).await?;
        let create = async |number: usize| {
            let name = format!("{}{number}", self.prefix);
            // Ctrl-C or another topic's failure may end the wait for a creation that succeeds.
            self.created.borrow_mut().insert(name.clone());
            let created = self
                .cluster
                .create_topic(creation.topic(&name, workload.partitions as i32));
            created.await.inspect_err(|error| {
                if error.code().is_some() {
                    self.created.borrow_mut().remove(&name);
                }
            })?;
            served_topic(self.cluster, &name).await
        };
        let first = create(0).await?;
        let others = stream::iter((1..workload.topics).map(&create)).buffered(AT_ONCE);
        Ok([vec![first], others.try_collect().await?].concat())
    }

    /// Shortens the default retention, so that the brokers free the space of a run that is killed, or may not delete its topics.
    async fn with_expiry(&self, mut creation: Creation, workload: &Workload) -> Result<Creation, CliError> {
        if self.is_kept || creation.topic_configs.iter().any(|(name, _)| name == RETENTION) {
            return Ok(creation);
        }
        let name = format!("{}0", self.prefix);
        let defaults = self
            .cluster
            .validate_topic(creation.topic(&name, workload.partitions as i32))
            .await?;
        let margin = match workload.backlog_bytes {
            0 => EXPIRY_MARGIN,
            _ => EXPIRY_MARGIN_OF_BACKLOG,
        };
        let default_ms = |name: &str| defaults.get(name).and_then(|ms| ms.parse::<u128>().ok());
        // A topic with tiered storage may not have less than its local retention.
        let local_ms = default_ms("local.retention.ms").unwrap_or(0);
        let expiry_ms = (workload.planned() + margin).as_millis().max(local_ms);
        if default_ms(RETENTION).is_none_or(|default_ms| default_ms > expiry_ms) {
            creation
                .topic_configs
                .push((RETENTION.to_owned(), expiry_ms.to_string()));
        }
        Ok(creation)
    }

    /// Deletes the topics unless they are kept. The groups lose their offsets with them, and expire. A failure or a signal leaves the
    /// remaining topics.
    pub async fn finish(self) {
        let created = self.created.take();
        let mut left = created.len();
        if self.is_kept {
            if left > 0 {
                output::note(&format!(
                    "the names of the run's topics begin with {}",
                    self.prefix
                ));
            }
            return;
        }
        let deleting = async {
            let mut deletions =
                stream::iter(created.iter().map(|topic| self.delete(topic))).buffer_unordered(AT_ONCE);
            while deletions.try_next().await?.is_some() {
                left -= 1;
            }
            Ok::<(), String>(())
        };
        let interrupted = async {
            let began = reactor::now();
            while reactor::now() < began + SIGNAL_BURST {
                reactor::shutdown_signal().await;
            }
            Err(CliError::Interrupted.to_string())
        };
        let outcome = select(pin!(deleting), pin!(interrupted)).await.factor_first().0;
        if let Err(why) = outcome {
            output::warn(&format!(
                "cannot delete {} whose names begin with {}, so the records stay until their retention ends: {why}",
                counted(left, "topic"),
                self.prefix
            ));
        }
    }

    async fn delete(&self, topic: &str) -> Result<(), String> {
        match reactor::timeout(self.cluster.timeout(), self.cluster.delete_topic(topic)).await {
            Ok(Err(error)) if error.code() != Some(ErrorCode::UnknownTopicOrPartition) => {
                Err(error.to_string())
            }
            Ok(_) => Ok(()),
            Err(_) => Err("the brokers do not answer".to_owned()),
        }
    }
}
