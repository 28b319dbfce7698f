//! `ringlog cluster check`.

use clap::Args;
use clap::builder::{PossibleValuesParser, TypedValueParser};
use client::{CheckOutcome, CheckStatus, Status};
use config::{Check, Finding};
use serde_json::{Value, json};

use super::health::{explain, unhealthy};
use crate::CliError;
use crate::output::{Style, View};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Checklist {
    /// Only these checks.
    #[arg(value_name = "CHECK", value_parser = check_parser())]
    checks: Vec<Check>,
    /// Leave these checks out, because you accept their findings. Commas separate them.
    #[arg(long, value_name = "CHECK", value_delimiter = ',', value_parser = check_parser(), conflicts_with = "checks")]
    except: Vec<Check>,
    #[command(flatten)]
    target: Target,
}

impl Checklist {
    pub fn run(self) -> Result<(), CliError> {
        let mut outcomes = self.target.run(async |cluster| Ok(cluster.checklist().await?))?;
        outcomes.retain(|outcome| match self.checks.is_empty() {
            true => !self.except.contains(&outcome.check),
            false => self.checks.contains(&outcome.check),
        });
        let statuses = outcomes.iter().map(CheckOutcome::status);
        let worst = statuses.fold(CheckStatus::Passed, Ord::max);
        if self.target.json {
            let checks = Value::from_iter(outcomes.iter().map(CheckOutcome::to_json));
            View::json(&json!({"status": worst.name(), "checks": checks})).print();
        } else {
            let mut view = View::text();
            describe(&mut view, &outcomes);
            view.print();
        }
        match worst {
            CheckStatus::Skipped | CheckStatus::Passed => Ok(()),
            CheckStatus::Failed => Err(unhealthy(Status::Degraded)),
            CheckStatus::Unknown => Err(unhealthy(Status::Unavailable)),
        }
    }
}

fn check_parser() -> impl TypedValueParser<Value = Check> {
    PossibleValuesParser::new(Check::ALL.map(Check::name)).try_map(|name: String| {
        let found = Check::ALL.into_iter().find(|check| check.name() == name);
        found.ok_or("no such check")
    })
}

/// A line for each check, then the findings, and then the missing facts.
fn describe(view: &mut View, outcomes: &[CheckOutcome]) {
    for outcome in outcomes {
        let status = outcome.status();
        let style = match status {
            CheckStatus::Skipped => Style::Plain,
            CheckStatus::Passed => Style::Good,
            CheckStatus::Unknown => Style::Warning,
            CheckStatus::Failed => Style::Bad,
        };
        let why = outcome.exemption.filter(|_| status == CheckStatus::Skipped);
        view.line(&[
            (style, &format!("{:9}", status.name())),
            (Style::Plain, outcome.check.name()),
            (
                Style::Plain,
                &why.map(|why| format!(": {why}")).unwrap_or_default(),
            ),
        ]);
    }
    for finding in outcomes.iter().flat_map(|outcome| &outcome.findings) {
        paragraph(view, Style::Bad, &[finding.check.name()], finding);
    }
    // One broker that is down concerns most checks, and is told once.
    let mut unknowns: Vec<(&Finding, Vec<&str>)> = Vec::new();
    for unknown in outcomes.iter().flat_map(|outcome| &outcome.unknowns) {
        let is_same = |other: &Finding| other.code == unknown.code && other.subjects == unknown.subjects;
        match unknowns.iter().position(|(other, _)| is_same(other)) {
            Some(at) => unknowns[at].1.push(unknown.check.name()),
            None => unknowns.push((unknown, vec![unknown.check.name()])),
        }
    }
    for (unknown, checks) in unknowns {
        paragraph(view, Style::Warning, &checks, unknown);
    }
}

fn paragraph(view: &mut View, style: Style, checks: &[&str], finding: &Finding) {
    view.line(&[]);
    view.line(&[
        (style, &checks.join(", ")),
        (Style::Plain, ": "),
        (Style::Plain, &finding.problem),
    ]);
    explain(view, &finding.subjects, &finding.action);
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: ten thousand topics, or one broker that is down, fill the terminal.
    #[test]
    fn each_problem_is_told_once_with_some_subjects() {
        let outcome = |check: Check, topic_count: usize| CheckOutcome {
            check,
            findings: Vec::from_iter(
                check
                    .finding("a", "weak", "mend")
                    .of_any((0..topic_count).map(|n| n.to_string())),
            ),
            unknowns: Vec::from_iter(
                check
                    .finding("b", "down", "start")
                    .of_any(["broker 3".to_owned()]),
            ),
            exemption: None,
        };
        let outcomes = [outcome(Check::Replicas, 10_000), outcome(Check::Guarantees, 0)];
        assert_eq!(
            View::lines_of(|view| describe(view, &outcomes)),
            [
                "failed   replicas",
                "unknown  guarantees",
                "",
                "replicas: weak",
                "  0, 1, 2, 3, 4 and 9,995 more",
                "  to do: mend",
                "",
                "replicas, guarantees: down",
                "  broker 3",
                "  to do: start",
            ]
        );
    }
}
