//! `ringlog acl list`.

use clap::{Args, ValueEnum};
use metadata::acl::ANY;
use operations::Parsed;
use operations::acl::{MATCH, table};
use types::PatternType;

use super::resources::Resources;
use crate::CliError;
use crate::group::list::names;
use crate::request::{request, unless};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct List {
    #[command(flatten)]
    resources: Resources,
    /// Which entries belong to a name.
    #[arg(long, value_enum, default_value_t = Patterns::Match)]
    resource_pattern_type: Patterns,
    /// Only entries for this principal, such as User:alice.
    #[arg(long, value_name = "PRINCIPAL")]
    principal: Option<String>,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Patterns {
    /// All that apply to the name: also prefixes and the wildcard *.
    Match,
    /// Only exactly this name.
    Literal,
    /// Only exactly this prefix.
    Prefixed,
    /// Exactly this name or this prefix.
    Any,
}

impl Patterns {
    fn parsed(self) -> Parsed<i8> {
        let value = match self {
            Patterns::Any => ANY,
            Patterns::Match => MATCH,
            Patterns::Literal => PatternType::Literal.code(),
            Patterns::Prefixed => PatternType::Prefixed.code(),
        };
        Parsed {
            text: names(&[self]).concat(),
            value,
        }
    }
}

request!(List as flags => acl::List {
    resources: flags.resources.all(),
    patterns: unless(flags.resource_pattern_type, Patterns::Match).map(Patterns::parsed),
    principal,
});
impl List {
    pub fn run(self) -> Result<(), CliError> {
        self.target
            .show(&self.request(), |entries| match entries.is_empty() {
                true => "there are no such entries".to_owned(),
                false => table(entries).to_string(),
            })
    }
}
