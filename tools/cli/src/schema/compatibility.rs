//! `ringlog schema compatibility`.

use clap::Args;
use clap::builder::PossibleValuesParser;
use operations::schema::COMPATIBILITY_LEVELS;

use crate::CliError;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Compatibility {
    /// Without a subject: the default of all subjects.
    #[arg(value_name = "SUBJECT", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    subject: Option<String>,
    /// BACKWARD: a new version reads the records of the latest one. FORWARD: the reverse. FULL: both. _TRANSITIVE: of all versions.
    #[arg(long, value_name = "LEVEL", ignore_case = true, value_parser = PossibleValuesParser::new(COMPATIBILITY_LEVELS))]
    set: Option<String>,
    /// Remove the subject's own configuration, so that the default applies again.
    #[arg(long, conflicts_with = "set", requires = "subject")]
    unset: bool,
    #[command(flatten)]
    target: Target,
}

request!(Compatibility => schema::Compatibility { subject, set, unset });

impl Compatibility {
    pub fn run(self) -> Result<(), CliError> {
        self.target.show(&self.request(), String::clone)
    }
}
