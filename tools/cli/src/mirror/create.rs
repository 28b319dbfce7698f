//! `ringlog mirror create`.

use clap::Args;
use operations::CommandLine;
use operations::mirror::{Created, findings};
use operations::number::counted;

use super::show;
use super::source::Source;
use crate::CliError;
use crate::output::Style;
use crate::request::request;
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Create {
    /// A name for the link, such as old or eu-west.
    #[arg(value_name = "NAME")]
    name: String,
    #[command(flatten)]
    source: Source,
    /// Only copy the offsets of groups whose whole name matches this regular expression; can be repeated.
    #[arg(long = "group", value_name = "PATTERN")]
    groups: Vec<String>,
    /// The number of replicas of new mirrors. By default that of the source, or this cluster's default if that is higher.
    #[arg(long, short = 'r', value_name = "N", value_parser = clap::value_parser!(i16).range(1..))]
    replication_factor: Option<i16>,
    /// Use tiered storage for new mirrors that are not compacted.
    #[arg(long)]
    tiered: bool,
    /// Do not copy client quotas.
    #[arg(long)]
    no_quotas: bool,
    /// Let a partition that has diverged from the source truncate by itself. It may then remove the last copy of records.
    #[arg(long)]
    follow_truncation: bool,
    #[command(flatten)]
    target: Target,
}

request!(Create as flags => mirror::Create {
    name, groups, replication_factor, tiered, no_quotas, follow_truncation,
    source: flags.source.request(),
});

impl Create {
    pub fn run(self) -> Result<(), CliError> {
        let answer = self.target.ask(&self.request())?;
        let Created { status, is_new } = &answer.value;
        let next = |command| self.target.suggest(CommandLine::new(command).operand(&self.name));
        show::print(&self.target, &answer.json, |view| {
            let mirrors = counted(status.topics.len(), "topic");
            let (name, source) = (&self.name, &status.link.source);
            let line = match is_new {
                true => format!("created link {name}: it copies {mirrors} from {source}"),
                false => {
                    format!("link {name} exists already with these settings: it has {mirrors} from {source}")
                }
            };
            view.line(&[(Style::Plain, &line)]);
            show::findings(view, &findings::of_link(status));
            let caution = "Spark and other applications that store their own offsets take a mirror's lag for data loss: \
                           move them after the promotion";
            view.line(&[(Style::Plain, caution)]);
            let steps = [
                (
                    "to see the lag; a consumer group can move here before the promotion, all members at once:",
                    next("mirror status"),
                ),
                (
                    "to make the topics writable, when their producers have stopped:",
                    next("mirror promote"),
                ),
                (
                    "to make them writable if the source is gone:",
                    next("mirror failover"),
                ),
            ];
            show::steps(view, &steps);
        });
        Ok(())
    }
}
