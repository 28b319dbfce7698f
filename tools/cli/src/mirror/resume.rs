//! `ringlog mirror resume`.

use std::time::Duration;

use clap::Args;
use client::{Cluster, is_lasting_stop};
use mirror::LinkStatus;
use operations::listed;
use operations::mirror::Status;

use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;
use crate::{CliError, output};

/// A guess: a truncation takes a few changes of the metadata, and the time to save the records.
const TRUNCATION_TIMEOUT: Duration = Duration::from_secs(10);
const ASK_EVERY: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub struct Resume {
    #[arg(value_name = "LINK")]
    link: String,
    /// Let stopped partitions give up records, so that they can follow the source again. Shows them first.
    #[arg(long)]
    truncate: bool,
    /// Truncate only this topic; can be repeated.
    #[arg(long = "topic", value_name = "TOPIC", requires = "truncate")]
    topics: Vec<String>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Resume => mirror::Resume { link, truncate, topics });

impl Resume {
    pub fn run(self) -> Result<(), CliError> {
        let left = self.target.run(async |cluster| {
            let answer = self
                .target
                .change_on(&cluster, &self.request(), &self.confirm)
                .await?;
            let topics = self
                .target
                .print(answer, |_| format!("resumed link {}", self.link));
            // A promotion that a script starts next would fail at a stop that is about to end.
            Ok(await_truncations(&cluster, &self.link, topics).await)
        })?;
        if !left.is_empty() {
            output::warn(&format!(
                "still stopped: {}; `ringlog mirror status {}` says why",
                listed("topic", &left),
                self.link
            ));
        }
        Ok(())
    }
}

/// Returns the topics that are still stopped.
pub(super) async fn await_truncations(cluster: &Cluster, link: &str, mut topics: Vec<String>) -> Vec<String> {
    // All topics: one that is copied anew is missing for a moment.
    let request = Status::of(link, &[]);
    let waiting = async {
        while !topics.is_empty() {
            reactor::sleep(ASK_EVERY).await;
            if let Ok(status) = request.only_link(cluster).await {
                topics.retain(|name| is_stopped(&status, name));
            }
        }
    };
    let _ = reactor::timeout(TRUNCATION_TIMEOUT, waiting).await;
    topics
}

fn is_stopped(status: &LinkStatus, name: &str) -> bool {
    let topic = status.topics.iter().find(|topic| topic.name == name);
    let problem = topic.and_then(|topic| topic.problem.as_ref());
    problem.is_some_and(|problem| is_lasting_stop(problem.kind))
}
