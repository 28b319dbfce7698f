//! `ringlog cluster decommission`.

mod wait;

use std::time::Duration;

use clap::{Args, value_parser};
use client::Cluster;
use operations::balance::{self, CancelDecommission, Ordered, Place, Stage, Subject, text};
use operations::duration::parse_interval;
use operations::{Always, Answer};

use super::balance::obstacles;
use crate::confirm::Confirm;
use crate::output::{Style, View};
use crate::request::request;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Decommission {
    /// The brokers to empty. They may be up or down.
    #[arg(value_name = "BROKER", required_unless_present = "from", value_parser = value_parser!(i32).range(0..))]
    brokers: Vec<i32>,
    /// Only empty this entry of the broker's log.dirs.
    #[arg(long, value_name = "PATH", conflicts_with = "from")]
    directory: Option<String>,
    /// Empty all brokers with this id or a higher one, if there are any. This cancels what an earlier --from has ordered for lower ids.
    #[arg(long, value_name = "BROKER", conflicts_with = "brokers", value_parser = value_parser!(i32).range(0..))]
    from: Option<i32>,
    /// Show the progress, and return when all replicas have left. This also follows a decommission that has begun earlier.
    #[arg(long, conflicts_with_all = ["cancel", "dry_run"])]
    wait: bool,
    /// Wait at most so long, like 90s or 2h. The decommission then continues without this command. By default there is no limit.
    #[arg(long, value_name = "DURATION", requires = "wait", value_parser = parse_interval)]
    timeout: Option<Duration>,
    /// Cancel the decommission. Replicas that have moved stay where they are.
    #[arg(long, conflicts_with = "dry_run")]
    cancel: bool,
    /// Only check that the decommission can end.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Decommission as flags => balance::Decommission { subject: flags.subject(), dry_run });

impl Decommission {
    pub fn run(self) -> Result<(), CliError> {
        let answer = match self.cancel {
            true => self.target.ask(&self.cancellation())?,
            false => self.target.run(async |cluster| self.order(&cluster).await)?,
        };
        let mut view = match self.target.json {
            true => View::json(&answer.json),
            false => self.view(&answer.value),
        };
        answer.warnings.into_iter().for_each(|warning| view.warn(warning));
        view.print();
        Ok(())
    }

    async fn order(&self, cluster: &Cluster) -> Result<Answer<Ordered>, CliError> {
        let shown = match self.confirm.asks() && !self.dry_run {
            true => self.ask_user(cluster).await?,
            false => Vec::new(),
        };
        let mut answer = self
            .target
            .change_on(cluster, &self.request(), &Confirm::GIVEN)
            .await?;
        answer.warnings.retain(|warning| !shown.contains(warning));
        if !self.wait || answer.value.stage == Stage::Done {
            return Ok(answer);
        }
        answer.warnings.iter().for_each(|warning| output::warn(warning));
        let cancellation = self.target.suggest(self.cancellation());
        let afterwards =
            format!("the decommission continues without this command; `{cancellation}` cancels it");
        let done = wait::until_done(cluster, answer.value, self.timeout, &afterwards).await?;
        Ok(Answer {
            warnings: Vec::new(),
            ..Answer::from(done)
        })
    }

    /// A dry run comes first, so that the user answers with the consequences in view. Returns the warnings that it has printed.
    async fn ask_user(&self, cluster: &Cluster) -> Result<Vec<String>, CliError> {
        let check = balance::Decommission {
            dry_run: true,
            ..self.request()
        };
        let checked = self.target.change_on(cluster, &check, &Confirm::GIVEN).await?;
        checked.warnings.iter().for_each(|warning| output::warn(warning));
        let Ordered { places, status, .. } = &checked.value;
        let with_size = |place: &Place| match place.order(status) {
            Some(order) => format!(
                "{place} with {}",
                text::replicas(order.replica_count, order.bytes)
            ),
            None => place.to_string(),
        };
        if !places.is_empty() {
            let names = Vec::from_iter(places.iter().map(with_size));
            self.confirm
                .ask(cluster, &format!("Decommission {}", names.join(", ")))?;
        }
        Ok(checked.warnings)
    }

    fn view(&self, ordered: &Ordered) -> View {
        let mut view = View::text();
        for (style, line) in text::ordered(ordered) {
            view.line(&[(style, &line)]);
        }
        if ordered.stage == Stage::Begun {
            obstacles(&mut view, &ordered.obstacles());
            let follow = self.target.suggest(format!("{} --wait", self.request()));
            view.line(&[]);
            view.line(&[(
                Style::Plain,
                "the cluster continues without this command; to follow it:",
            )]);
            view.line(&[(Style::Plain, "  "), (Style::Heading, &follow)]);
        }
        view
    }

    fn subject(&self) -> Subject {
        Subject {
            brokers: self.brokers.clone(),
            directory: self.directory.clone(),
            from: self.from,
        }
    }

    fn cancellation(&self) -> CancelDecommission {
        CancelDecommission {
            subject: self.subject(),
            cancel: Always,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::request::tests::parse;

    /// Breaks in production: the command that a timeout suggests decommissions again, or cancels the decommission of other disks.
    #[test]
    fn the_cancellation_names_the_same_directory() {
        let flags: Decommission =
            parse("ringlog cluster decommission 4 --directory '/a b' --wait --timeout 5m");
        let line = flags.cancellation().to_string();
        assert_eq!(line, "ringlog cluster decommission 4 --directory '/a b' --cancel");
        assert!(parse::<Decommission>(&line).cancel);
    }
}
