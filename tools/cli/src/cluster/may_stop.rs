//! `ringlog cluster may-stop`.

use std::time::Duration;

use clap::Args;
use client::{AskError, Status};
use operations::duration::parse_interval;
use serde_json::json;
use types::StopCheck;

use super::health::{explain, unhealthy};
use crate::CliError;
use crate::output::{self, Style, View};
use crate::target::{Target, on_reactor};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Args)]
pub struct MayStop {
    /// Brokers or dedicated controllers that would stop together.
    #[arg(value_name = "ID", required = true, value_parser = clap::value_parser!(i32).range(0..))]
    nodes: Vec<i32>,
    /// Wait for missing replicas, voters and the metadata store, at most so long, like 90s or 5m.
    #[arg(long, value_name = "DURATION", value_parser = parse_interval)]
    wait: Option<Duration>,
    #[command(flatten)]
    target: Target,
}

impl MayStop {
    pub fn run(self) -> Result<(), CliError> {
        let check = on_reactor(async {
            let Some(wait) = self.wait else {
                return self.check().await;
            };
            let mut last = Err(CliError::NoVerdict);
            // At the deadline the last outcome stands.
            let _ = reactor::timeout(wait, self.check_until_final(&mut last)).await;
            last
        })??;
        self.view(&check).print();
        if check.may_stop() {
            return Ok(());
        }
        Err(unhealthy(match check.should_wait() {
            true => Status::Degraded,
            false => Status::Unavailable,
        }))
    }

    async fn check(&self) -> Result<StopCheck, CliError> {
        let check = self.target.connect().await?.check_stop(&self.nodes).await;
        if matches!(check, Err(AskError::NotShown(_))) {
            output::note(
                "ringlog: until one broker is upgraded, ask with the command of the brokers' release",
            );
        }
        Ok(check?)
    }

    async fn check_until_final(&self, last: &mut Result<StopCheck, CliError>) {
        let mut told = String::new();
        loop {
            *last = self.check().await;
            let obstacle = match &*last {
                Ok(check) => {
                    let temporary = check.costs().iter().find(|cost| cost.is_temporary);
                    temporary.map(|cost| cost.problem.clone())
                }
                Err(CliError::Ask(error)) if error.is_retriable() => Some(error.to_string()),
                Err(_) => None,
            };
            let Some(obstacle) = obstacle else {
                return;
            };
            if obstacle != told {
                output::note(&format!("ringlog: waiting: {obstacle}"));
                told = obstacle;
            }
            reactor::sleep(CHECK_INTERVAL).await;
        }
    }

    fn view(&self, check: &StopCheck) -> View {
        if self.target.json {
            return View::json(&json!(check));
        }
        let style = |is_temporary| if is_temporary { Style::Warning } else { Style::Bad };
        let mut view = View::text();
        let subject = match check.nodes.as_slice() {
            [id] => format!("node {id}"),
            ids => format!(
                "nodes {}",
                Vec::from_iter(ids.iter().map(i32::to_string)).join(", ")
            ),
        };
        let (overall, verdict) = match (check.may_stop(), check.should_wait()) {
            (true, _) => (Style::Good, "may stop"),
            (false, true) => (Style::Warning, "may not stop yet"),
            (false, false) => (Style::Bad, "may not stop, and waiting does not help"),
        };
        view.line(&[(overall, &format!("{subject} {verdict}"))]);
        for cost in check.costs() {
            view.line(&[]);
            view.line(&[(style(cost.is_temporary), &cost.problem)]);
            if let Some(unnamed) = cost.unnamed() {
                view.line(&[(Style::Plain, "  "), (Style::Plain, &unnamed)]);
            }
            explain(&mut view, &cost.partitions, &cost.action);
        }
        view
    }
}
