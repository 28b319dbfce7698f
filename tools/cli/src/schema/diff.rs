//! `ringlog schema diff`.

use clap::Args;
use operations::Answer;
use operations::schema::{Change, Version};

use crate::CliError;
use crate::output::{Style, View};
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Diff {
    #[arg(value_name = "SUBJECT")]
    subject: String,
    /// The old version [default: the one before the new version].
    #[arg(value_name = "FROM")]
    from: Option<Version>,
    /// The new version.
    #[arg(value_name = "TO", default_value = "latest")]
    to: Version,
    #[command(flatten)]
    target: Target,
}

request!(Diff => schema::Diff { subject, from, to });

impl Diff {
    pub fn run(self) -> Result<(), CliError> {
        let Answer {
            value: diff, json, ..
        } = self.target.ask(&self.request())?;
        if self.target.json {
            View::json(&json).print();
            return Ok(());
        }
        let mut view = View::text();
        for (sign, version) in [("---", diff.from), ("+++", diff.to)] {
            view.line(&[(
                Style::Heading,
                &format!("{sign} {}, version {version}", self.subject),
            )]);
        }
        for (change, line) in diff.lines {
            let (style, sign) = match change {
                Change::Removed => (Style::Bad, '-'),
                Change::Added => (Style::Good, '+'),
                Change::Same => (Style::Plain, ' '),
            };
            view.line(&[(style, &format!("{sign}{line}"))]);
        }
        view.print();
        Ok(())
    }
}
