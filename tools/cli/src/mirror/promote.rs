//! `ringlog mirror promote` and `ringlog mirror failover`.

use std::time::Duration;

use clap::Args;
use mirror::{LinkStatus, State};
use operations::duration::parse_interval;
use operations::mirror::{CancelPromotion, RehearsePromotion, Transition, findings};
use operations::{Always, Error, listed};
use serde_json::json;

use super::{show, wait};
use crate::confirm::Confirm;
use crate::output::{Style, View, number};
use crate::request::request;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Promote {
    #[arg(value_name = "LINK")]
    link: String,
    /// Only this topic; can be repeated. By default the whole link, which then takes no new topics.
    #[arg(long = "topic", value_name = "TOPIC")]
    topics: Vec<String>,
    /// Only list what would block the promotion or be left behind. The exit code is 1 if something would block it.
    #[arg(long, conflicts_with_all = ["no_wait", "timeout", "cancel"])]
    dry_run: bool,
    /// Return when the promotion has begun.
    #[arg(long, conflicts_with = "timeout")]
    no_wait: bool,
    /// Cancel a promotion that has not ended. The topics stay mirrors.
    #[arg(long, conflicts_with_all = ["no_wait", "timeout"])]
    cancel: bool,
    /// Wait at most so long, like 90s or 5m. The promotion then continues without this command. By default there is no limit.
    #[arg(long, value_name = "DURATION", value_parser = parse_interval)]
    timeout: Option<Duration>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Failover {
    #[arg(value_name = "LINK")]
    link: String,
    /// Only this topic; can be repeated. By default the whole link, which then takes no new topics.
    #[arg(long = "topic", value_name = "TOPIC")]
    topics: Vec<String>,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Promote => mirror::Promote { link, topics, no_wait: Always });
request!(Failover => mirror::Failover { link, topics });

impl Promote {
    pub fn run(self) -> Result<(), CliError> {
        if self.dry_run {
            return self.rehearse();
        }
        if self.cancel {
            return self
                .target
                .show(&self.cancellation(), |topics| match topics.is_empty() {
                    true => format!("link {} had no promotion to cancel", self.link),
                    false => format!("cancelled the promotion of {}", listed("topic", topics)),
                });
        }
        if self.no_wait {
            let answer = self.target.change(&self.request(), &self.confirm)?;
            self.target.print(answer, |begun| match begun.topics.is_empty() {
                true => nothing_left(begun),
                false => format!(
                    "the promotion of {} has begun; `ringlog mirror status {}` shows when it has ended",
                    listed("topic", &begun.topics),
                    begun.link
                ),
            });
            return Ok(());
        }
        let cancellation = self.target.suggest(self.cancellation());
        let afterwards = format!("the promotion continues without this command; `{cancellation}` cancels it");
        let (transition, status) = self.target.run(async |cluster| {
            let begun = self
                .target
                .change_on(&cluster, &self.request(), &self.confirm)
                .await?
                .value;
            let status = wait::until_writable(&cluster, &begun, self.timeout, &afterwards).await?;
            Ok((begun.ended(&status), status))
        })?;
        let failed_over = status
            .topics
            .iter()
            .filter(|topic| topic.failover.is_some() && transition.topics.contains(&topic.name));
        let failed_over = Vec::from_iter(failed_over.map(|topic| &topic.name));
        if !failed_over.is_empty() {
            let topics = listed("topic", &failed_over);
            output::warn(&format!(
                "a failover has ended the promotion of {topics}, so records may be missing"
            ));
        }
        print(&self.target, "promoted", &transition, &status);
        Ok(())
    }

    fn rehearse(&self) -> Result<(), CliError> {
        let answer = self.target.ask(&RehearsePromotion {
            link: self.link.clone(),
            topics: self.topics.clone(),
            dry_run: Always,
        })?;
        let report = &answer.value;
        show::print(&self.target, &answer.json, |view| {
            let topics = listed("topic", &report.topics);
            let (style, line) = match (report.topics.is_empty(), report.blockers.is_empty()) {
                (true, _) => (
                    Style::Plain,
                    format!("link {} has no topic to promote", report.link),
                ),
                (false, true) => (Style::Good, format!("{topics} can be promoted now")),
                (false, false) => (Style::Bad, format!("{topics} cannot be promoted yet")),
            };
            view.line(&[(style, &line)]);
            show::findings(view, &findings::of_rehearsal(report));
        });
        match report.blockers.len() {
            0 => Ok(()),
            count => Err(Error::Mirror(format!(
                "the dry run has found {}",
                number::counted(count, "blocker")
            ))
            .into()),
        }
    }

    fn cancellation(&self) -> CancelPromotion {
        CancelPromotion {
            link: self.link.clone(),
            topics: self.topics.clone(),
            cancel: Always,
        }
    }
}

impl Failover {
    pub fn run(self) -> Result<(), CliError> {
        let afterwards = "the failover continues without this command";
        let (transition, status) = self.target.run(async |cluster| {
            let begun = self
                .target
                .change_on(&cluster, &self.request(), &self.confirm)
                .await?
                .value;
            let status = wait::until_writable(&cluster, &begun, None, afterwards).await?;
            Ok((begun.ended(&status), status))
        })?;
        print(&self.target, "failed over", &transition, &status);
        Ok(())
    }
}

/// A command that is repeated after a lost connection also prints the reports of the earlier failover.
fn print(target: &Target, verb: &str, transition: &Transition, status: &LinkStatus) {
    let mut json = transition.to_json(State::Promoted);
    let reports = status
        .topics
        .iter()
        .filter_map(|topic| Some((topic.name.clone(), json!(topic.failover.as_ref()?))));
    json["failovers"] = serde_json::Value::Object(reports.collect());
    show::print(target, &json, |view| {
        outcome(view, verb, transition);
        show::findings(view, &findings::of_failover(&status.topics));
        if status.link.is_closed {
            let deletion = target.suggest(operations::mirror::Delete {
                link: status.link.name.clone(),
            });
            show::steps(
                view,
                &[(
                    "the link still copies group offsets and watches for stray writes; to end that:",
                    deletion,
                )],
            );
        }
    });
}

fn outcome(view: &mut View, verb: &str, transition: &Transition) {
    let line = match transition.topics.is_empty() {
        true => nothing_left(transition),
        false => format!(
            "{verb} {}: producers can write here now",
            listed("topic", &transition.topics)
        ),
    };
    view.line(&[(Style::Good, &line)]);
}

fn nothing_left(transition: &Transition) -> String {
    format!("no topic of link {} was left to make writable", transition.link)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::tests::parse;

    /// Breaks in production: the command that a timeout suggests promotes again, or cancels the promotions of other topics.
    #[test]
    fn the_cancellation_names_the_same_topics() {
        let line = parse::<Promote>("ringlog mirror promote old --topic t --timeout 5m")
            .cancellation()
            .to_string();
        assert_eq!(line, "ringlog mirror promote old --topic t --cancel");
        assert!(parse::<Promote>(&line).cancel);
    }
}
