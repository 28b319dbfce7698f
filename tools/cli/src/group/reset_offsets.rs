//! `ringlog group reset-offsets`.

use clap::Args;
use operations::Parsed;
use operations::group::offsets_file;

use super::destination::Destination;
use super::selection::Selection;
use crate::arguments::{TopicPartitions, parse_topic_partitions};
use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct ResetOffsets {
    #[command(flatten)]
    selection: Selection,
    /// Topics, or some of their partitions. By default, all for which the group has offsets; of an application of Kafka
    /// Streams, its inputs.
    #[arg(long = "topic", value_name = "TOPIC[:PARTITION,..]", value_parser = Parsed::by(parse_topic_partitions))]
    topics: Vec<Parsed<TopicPartitions>>,
    #[command(flatten)]
    to: Destination,
    /// A group that does not exist becomes a share group, not a group of consumers.
    #[arg(long)]
    share: bool,
    /// Also delete the internal topics of an application of Kafka Streams. It then starts without state.
    #[arg(long, conflicts_with = "dry_run")]
    delete_all_internal_topics: bool,
    /// Also delete this internal topic; can be repeated.
    #[arg(long, value_name = "TOPIC", conflicts_with_all = ["dry_run", "delete_all_internal_topics"])]
    delete_internal_topic: Vec<String>,
    /// Show the new offsets without committing them.
    #[arg(long)]
    dry_run: bool,
    /// Print the new offsets as CSV for --from-file. Commits them only with --execute.
    #[arg(long, conflicts_with = "json")]
    export: bool,
    /// Commit the new offsets. This is the default, except with --export.
    #[arg(long, conflicts_with = "dry_run")]
    execute: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(ResetOffsets as flags => group::ResetOffsets {
    topics, share, delete_all_internal_topics, delete_internal_topic,
    selection: flags.selection.request(),
    to: flags.to.request(),
    dry_run: !flags.execute && (flags.dry_run || flags.export),
});

impl ResetOffsets {
    pub fn run(self) -> Result<(), CliError> {
        let mut request = self.request();
        request.to.from_file = self.to.read_file()?;
        // Like JSON, an export must not be mixed with reports of deleted topics.
        let mut target = self.target;
        target.json |= self.export;
        let answer = target.change(&request, &self.confirm)?;
        if !self.export {
            target.print(answer, |plans| request.table(plans).to_string());
            return Ok(());
        }
        answer.warnings.iter().for_each(|warning| output::warn(warning));
        let lines = answer.value.iter().map(|plan| {
            let group = request.selection.single().is_none().then_some(&*plan.group);
            offsets_file::write(group, &plan.after)
        });
        let text = lines.collect::<Vec<_>>().join("\n");
        if !text.is_empty() {
            output::export(&text);
        }
        Ok(())
    }
}
