//! `ringlog schema check`.

use clap::Args;
use operations::Answer;
use operations::schema::Version;

use super::candidate::Candidate;
use crate::CliError;
use crate::output::{Style, View};
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Check {
    #[command(flatten)]
    candidate: Candidate,
    /// Compare with this version only. By default, the subject's compatibility level chooses the versions.
    #[arg(long, value_name = "VERSION")]
    against: Option<Version>,
    #[command(flatten)]
    target: Target,
}

request!(Check as flags => schema::Check { candidate: flags.candidate.request(), against });

impl Check {
    pub fn run(self) -> Result<(), CliError> {
        let mut request = self.request();
        request.candidate.text = self.candidate.read()?;
        let Answer {
            value: verdict, json, ..
        } = self.target.ask(&request)?;
        let mut view = View::text();
        let (style, word) = match verdict.is_compatible {
            true => (Style::Good, "compatible"),
            false => (Style::Bad, "not compatible"),
        };
        let rest = format!(" with {} at level {}", self.candidate.subject, verdict.level);
        view.line(&[(style, word), (Style::Plain, &rest)]);
        for message in &verdict.messages {
            view.line(&[(Style::Plain, "  "), (Style::Plain, message)]);
        }
        match self.target.json {
            true => View::json(&json).print(),
            false => view.print(),
        }
        verdict.is_compatible.then_some(()).ok_or(CliError::Incompatible)
    }
}
