//! `ringlog mirror resume`.

use std::time::Duration;

use clap::Args;
use client::{Cluster, is_lasting_stop};
use mirror::LinkStatus;
use operations::listed;
use operations::mirror::{Status, still_stopped};
use serde_json::json;

use crate::CliError;
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;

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
        let answer = self.target.run(async |cluster| {
            let mut answer = self
                .target
                .change_on(&cluster, &self.request(), &self.confirm)
                .await?;
            // A promotion that a script starts next would fail at a stop that is about to end.
            let left = await_truncations(&cluster, &self.link, answer.value.clone()).await;
            answer.value.retain(|topic| !left.contains(topic));
            answer.json["truncated"] = json!(answer.value);
            answer.json["still_stopped"] = json!(left);
            answer.warnings.extend(still_stopped(&self.link, &left));
            Ok(answer)
        })?;
        self.target.print(answer, |truncated| match truncated.is_empty() {
            true => format!("resumed link {}", self.link),
            false => format!(
                "resumed link {}, and truncated {}",
                self.link,
                listed("topic", truncated)
            ),
        });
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
