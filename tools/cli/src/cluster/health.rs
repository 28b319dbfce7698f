//! `ringlog cluster health`.

use std::time::Duration;

use clap::Args;
use client::{Cluster, Status, Verdict};
use operations::duration::parse_interval;

use crate::CliError;
use crate::output::{self, Style, View, Watch, number};
use crate::target::{Target, on_reactor};

/// Subjects of a reason that the text names. JSON has all.
const SUBJECTS_SHOWN: usize = 5;

#[derive(Debug, Args)]
pub struct Health {
    /// Wait until the cluster is healthy, at most so long, like 90s or 5m.
    #[arg(long, value_name = "DURATION", value_parser = parse_interval)]
    wait: Option<Duration>,
    #[command(flatten)]
    watch: Watch,
    #[command(flatten)]
    target: Target,
}

impl Health {
    pub fn run(self) -> Result<(), CliError> {
        let verdict = on_reactor(async {
            let mut last = None;
            match self.wait {
                None => self.follow(&mut last).await?,
                // At the deadline the last outcome stands.
                Some(wait) => reactor::timeout(wait, self.follow(&mut last))
                    .await
                    .unwrap_or(Ok(()))?,
            }
            last.unwrap_or(Err(CliError::NoVerdict))
        })??;
        if !self.watch.watch {
            self.view(&verdict).print();
        }
        match verdict.status {
            Status::Healthy => Ok(()),
            status => Err(unhealthy(status)),
        }
    }

    /// Looks at the cluster as often as the flags ask for. `last` always has the newest outcome.
    async fn follow(&self, last: &mut Option<Result<Verdict, CliError>>) -> Result<(), CliError> {
        let repeats = self.watch.watch || self.wait.is_some();
        let mut cluster = None;
        loop {
            let outcome = self.look(&mut cluster).await;
            let previous = last.as_ref().and_then(|last| last.as_ref().ok());
            let is_healthy = outcome
                .as_ref()
                .is_ok_and(|verdict| verdict.status == Status::Healthy);
            match &outcome {
                Ok(verdict) if self.watch.watch => {
                    let view = self.view(verdict);
                    // The lag of mirrors changes all the time, so it is no change of the verdict.
                    let differs = |previous: &Verdict| {
                        previous.reasons != verdict.reasons || previous.notes != verdict.notes
                    };
                    if Watch::redraws(&view) || previous.is_none_or(differs) {
                        self.watch.show(&view)?;
                    }
                }
                Ok(verdict) if repeats && !is_healthy => {
                    let problem = |verdict: &Verdict| verdict.reasons.first().map(|reason| reason.problem);
                    if let Some(now) = problem(verdict).filter(|now| previous.and_then(problem) != Some(now))
                    {
                        output::note(&format!("ringlog: waiting: {now}"));
                    }
                }
                Ok(_) => {}
                Err(CliError::Ask(error)) if repeats && error.is_retriable() => {
                    output::warn(&error.to_string())
                }
                Err(_) => return outcome.map(drop),
            }
            *last = Some(outcome);
            if !repeats || (is_healthy && self.wait.is_some()) {
                return Ok(());
            }
            reactor::sleep(self.watch.interval).await;
        }
    }

    async fn look(&self, cluster: &mut Option<Cluster>) -> Result<Verdict, CliError> {
        let cluster = match cluster {
            Some(cluster) => cluster,
            None => cluster.insert(self.target.connect().await?),
        };
        Ok(Verdict::of(&cluster.observe().await?))
    }

    fn view(&self, verdict: &Verdict) -> View {
        if self.target.json {
            return View::json(&verdict.to_json());
        }
        let mut view = View::text();
        view.line(&[(style(verdict.status), verdict.status.name())]);
        for lag in &verdict.mirrors {
            let line = format!("link {}: {}", lag.link, operations::mirror::text::link(lag));
            view.line(&[(Style::Plain, &line)]);
        }
        for reason in &verdict.reasons {
            view.line(&[]);
            match reason.status {
                Status::Healthy => view.line(&[(Style::Heading, "note: "), (Style::Plain, reason.problem)]),
                status => view.line(&[(style(status), reason.problem)]),
            }
            explain(&mut view, &reason.subjects, reason.action);
        }
        for note in &verdict.notes {
            view.line(&[]);
            view.line(&[(Style::Heading, "note: "), (Style::Plain, &note.message)]);
            explain(&mut view, &note.partitions, note.action);
        }
        view
    }
}

/// The status decides the exit code, also if the reader of the output has gone.
pub(super) fn unhealthy(status: Status) -> CliError {
    if let Err(error) = output::result() {
        let _replaced_code = output::end(&error);
    }
    CliError::Unhealthy(status)
}

pub(super) fn explain(view: &mut View, subjects: &[String], action: &str) {
    if !subjects.is_empty() {
        view.line(&[(Style::Plain, "  "), (Style::Plain, &listed(subjects))]);
    }
    view.line(&[(Style::Plain, "  to do: "), (Style::Plain, action)]);
}

fn style(status: Status) -> Style {
    match status {
        Status::Healthy => Style::Good,
        Status::Degraded => Style::Warning,
        Status::Unavailable => Style::Bad,
    }
}

fn listed(subjects: &[String]) -> String {
    match subjects.split_at_checked(SUBJECTS_SHOWN) {
        Some((shown, rest)) if !rest.is_empty() => {
            format!(
                "{} and {} more",
                shown.join(", "),
                number::grouped(rest.len() as u64)
            )
        }
        _ => subjects.join(", "),
    }
}
