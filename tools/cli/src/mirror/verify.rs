//! `ringlog mirror verify`.

use std::time::Duration;

use clap::Args;
use operations::Error;
use operations::duration::parse_duration;
use operations::mirror::Status;
use operations::mirror::verify::{Comparison, Report};

use super::old_cluster::OldCluster;
use super::show;
use crate::CliError;
use crate::output::number::counted;
use crate::output::{Progress, Style, View};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Verify {
    /// The name of the link.
    #[arg(value_name = "LINK")]
    link: String,
    /// Compare only this topic. Can be repeated [default: all].
    #[arg(long = "topic", value_name = "TOPIC")]
    topics: Vec<String>,
    /// How long the link may take to copy the next record, or a new topic, config, log start, group offset or ACL, before that is a difference.
    #[arg(long, value_name = "DURATION", default_value = "45s", value_parser = parse_duration)]
    wait: Duration,
    /// Do not read the records of both clusters.
    #[arg(long)]
    no_records: bool,
    /// Do not compare group offsets.
    #[arg(long)]
    no_groups: bool,
    /// Do not compare ACLs.
    #[arg(long)]
    no_acls: bool,
    #[command(flatten)]
    old: OldCluster,
    #[command(flatten)]
    target: Target,
}

impl Verify {
    pub fn run(self) -> Result<(), CliError> {
        let comparison = Comparison {
            link: self.link.clone(),
            topics: self.topics.clone(),
            wait: self.wait,
            skips_records: self.no_records,
            skips_groups: self.no_groups,
            skips_acls: self.no_acls,
        };
        let report = self.target.run(async |cluster| {
            let link = Status::of(&self.link, &[]).only_link(&cluster).await?.link;
            let source = self.old.connect(&self.target, &link).await?;
            let progress = Progress::start(None);
            Ok(comparison
                .run(&source, &cluster, &link, &|step| progress.show(0, step))
                .await?)
        })?;
        show::print(&self.target, &report.to_json(), |view| add(view, &report));
        match report.difference_count {
            0 => Ok(()),
            count => Err(Error::Mirror(format!("the clusters have {}", counted(count, "difference"))).into()),
        }
    }
}

fn add(view: &mut View, report: &Report) {
    let mut line = |label: &str, text: &str| {
        view.line(&[(Style::Heading, &format!("{label:14}")), (Style::Plain, text)])
    };
    let compared = format!(
        "{} in {}, {}, {}",
        counted(report.offset_count as usize, "offset"),
        counted(report.partition_count, "partition"),
        counted(report.group_offset_count, "group offset"),
        counted(report.acl_count, "ACL")
    );
    line("compared:", &compared);
    report
        .not_compared
        .iter()
        .for_each(|text| line("not compared:", text));
    report
        .differences
        .iter()
        .for_each(|one| line("difference:", &one.text));
    match report.difference_count - report.differences.len() {
        0 if report.differences.is_empty() => line("differences:", "none"),
        0 => {}
        count => line("not listed:", &counted(count, "difference")),
    }
}
