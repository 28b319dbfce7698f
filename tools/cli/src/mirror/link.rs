//! `ringlog mirror alter`, `pause` and `delete`.

use clap::{ArgGroup, Args};
use operations::Parsed;
use operations::addresses::Addresses;
use operations::mirror::{parse_config_name, parse_source, parse_throttle};

use crate::CliError;
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("change").required(true).multiple(true)))]
pub struct Alter {
    #[arg(value_name = "LINK")]
    link: String,
    /// New addresses of the same source cluster, separated by commas.
    #[arg(long, group = "change", value_name = "HOST:PORT", value_parser = Parsed::by(parse_source))]
    source: Option<Parsed<Addresses>>,
    /// The name of another file in the brokers' directory ringlog.mirror.config.dir, or '' for none.
    #[arg(long, group = "change", value_name = "FILE_NAME", value_parser = parse_config_name)]
    source_config: Option<String>,
    /// Limit for the copy on each broker, in bytes per second (also 50MB or 1GiB), or none.
    #[arg(long, group = "change", value_name = "RATE", value_parser = Parsed::by(parse_throttle))]
    throttle: Option<Parsed<u64>>,
    /// Replace all patterns that select topics; can be repeated. '' selects all topics.
    #[arg(long = "topic", group = "change", value_name = "PATTERN")]
    topics: Vec<String>,
    /// Replace all patterns that leave out topics; can be repeated. '' leaves out none.
    #[arg(long = "exclude", group = "change", value_name = "PATTERN")]
    excluded_topics: Vec<String>,
    /// Copy the records without their ACLs from now on. The ACLs that are copied already stay.
    #[arg(long, group = "change")]
    no_acls: bool,
    /// Copy the source's ACLs again.
    #[arg(long, group = "change", conflicts_with = "no_acls")]
    acls: bool,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Pause {
    #[arg(value_name = "LINK")]
    link: String,
    #[command(flatten)]
    target: Target,
}

#[derive(Debug, Args)]
pub struct Delete {
    #[arg(value_name = "LINK")]
    link: String,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Alter => mirror::Alter { link, source, source_config, throttle, topics, excluded_topics, no_acls, acls });
request!(Pause => mirror::Pause { link });
request!(Delete => mirror::Delete { link });

impl Alter {
    pub fn run(self) -> Result<(), CliError> {
        self.target
            .show(&self.request(), |()| format!("changed link {}", self.link))
    }
}

impl Pause {
    pub fn run(self) -> Result<(), CliError> {
        self.target.show(&self.request(), |()| {
            format!(
                "paused link {}; resume it before the source deletes records that are not copied",
                self.link
            )
        })
    }
}

impl Delete {
    pub fn run(self) -> Result<(), CliError> {
        let answer = self.target.change(&self.request(), &self.confirm)?;
        self.target
            .print(answer, |()| format!("deleted link {}", self.link));
        Ok(())
    }
}
