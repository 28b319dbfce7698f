//! `ringlog schema verify`.

use clap::Args;
use client::{Cluster, FetchConfig, Isolation, OffsetSpec, Reader, Resource, Topic, list_offsets};
use registry::{Finding, Impact, Inspection, Report, TOPIC};
use serde_json::{Value, json};

use crate::CliError;
use crate::output::{Style, View};
use crate::source_topic::{self, IfMissing};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Verify {
    /// The topic of the other registry: its kafkastore.topic.
    #[arg(long, value_name = "TOPIC", default_value = TOPIC)]
    topic: String,
    #[command(flatten)]
    target: Target,
}

impl Verify {
    pub fn run(self) -> Result<(), CliError> {
        let (inspection, of_topic) = self.target.run(async |cluster| {
            let topic = source_topic::find(&cluster, &self.topic, IfMissing::Fail).await?;
            let mut findings = settings(&cluster, &topic).await;
            Ok((replay(&cluster, &topic, &mut findings).await?, findings))
        })?;
        let mut report = inspection.finish();
        report.findings.splice(..0, of_topic);
        let is_warning = |finding: &&Finding| finding.impact == Impact::Warning;
        let warnings = report.findings.iter().filter(is_warning).count() as u64;
        let problems = report.findings.len() as u64 - warnings + report.omitted_count;
        match self.target.json {
            true => View::json(&self.json(&report, problems, warnings)).print(),
            false => self.text(&report, problems, warnings).print(),
        }
        (problems == 0).then_some(()).ok_or(CliError::Incompatible)
    }

    fn json(&self, report: &Report, problems: u64, warnings: u64) -> Value {
        let findings = report.findings.iter().map(|it| {
            json!({"impact": it.impact.name(), "offset": it.offset, "subject": it.subject, "version": it.version, "id": it.id,
                   "message": it.message})
        });
        json!({"topic": self.topic, "records": report.record_count, "subjects": report.counts.subjects,
               "versions": report.counts.versions, "problems": problems, "warnings": warnings,
               "findings": Vec::from_iter(findings), "omitted": report.omitted_count})
    }

    fn text(&self, report: &Report, problems: u64, warnings: u64) -> View {
        let mut view = View::text();
        for finding in &report.findings {
            let label = match finding.impact {
                Impact::Warning => (Style::Warning, "warning".to_owned()),
                impact => (Style::Bad, format!("cannot {}", impact.name())),
            };
            let place = [
                finding.offset.map(|offset| format!("offset {offset}")),
                finding
                    .subject
                    .as_ref()
                    .map(|subject| format!("subject {subject}")),
                finding.version.map(|version| format!("version {version}")),
                finding.id.map(|id| format!("id {id}")),
            ];
            let place = Vec::from_iter(place.into_iter().flatten()).join(", ");
            let place = if place.is_empty() { &self.topic } else { &place };
            view.line(&[
                (label.0, &label.1),
                (Style::Plain, &format!(": {place}: {}", finding.message)),
            ]);
        }
        if report.omitted_count > 0 {
            let more = format!("{} more records cannot be served", report.omitted_count);
            view.line(&[(Style::Bad, &more)]);
        }
        let verdict = match problems {
            0 => (Style::Good, "ready"),
            _ => (Style::Bad, "not ready"),
        };
        let counts = format!(
            ": problems {problems}, warnings {warnings}; {} has records {}, subjects {}, versions {}",
            self.topic, report.record_count, report.counts.subjects, report.counts.versions
        );
        view.line(&[verdict, (Style::Plain, &counts)]);
        view
    }
}

/// The registry's demands on the topic itself.
async fn settings(cluster: &Cluster, topic: &Topic) -> Vec<Finding> {
    let mut findings = Vec::new();
    if topic.name != TOPIC {
        let message = format!("ringlog reads only {TOPIC}: copy the topic to that name");
        findings.push(Finding::new(Impact::Warning, message));
    }
    if topic.partitions.len() != 1 {
        let count = topic.partitions.len();
        let message = format!(
            "the topic has {count} partitions, and the registry needs one; only partition 0 was checked"
        );
        findings.push(Finding::new(Impact::Serve, message));
    }
    match cluster.configs(&Resource::Topic(topic.name.clone())).await {
        Ok(configs) => {
            let policy = configs.into_iter().find(|config| config.name == "cleanup.policy");
            if policy
                .and_then(|config| config.value)
                .is_some_and(|policy| policy.contains("delete"))
            {
                let message = "retention can delete schemas, so the registry accepts no change: set cleanup.policy=compact";
                findings.push(Finding::new(Impact::Evolve, message));
            }
        }
        Err(error) => findings.push(Finding::new(
            Impact::Warning,
            format!("cleanup.policy was not checked: {error}"),
        )),
    }
    findings
}

/// Reads the committed records, as the registry does.
async fn replay(
    cluster: &Cluster,
    topic: &Topic,
    findings: &mut Vec<Finding>,
) -> Result<Inspection, CliError> {
    let offset = async |spec| {
        let offsets = list_offsets(cluster, &topic.name, &[0], spec).await;
        offsets.map(|offsets| offsets.get(&0).copied().unwrap_or(0))
    };
    let start = offset(OffsetSpec::Earliest).await?;
    let end = offset(OffsetSpec::LastStable).await?;
    if offset(OffsetSpec::Latest).await? > end {
        let message = format!(
            "the records from offset {end} on were not checked: they are new, or a transaction is open"
        );
        findings.push(Finding::new(Impact::Warning, message));
    }
    let mut inspection = Inspection::default();
    let mut reader = Reader::new(Isolation::ReadCommitted, FetchConfig::default());
    reader.add(topic, 0, start.min(end)..end);
    while !reader.is_done() {
        let read = reader.read(cluster, |batch| {
            batch.for_each_record(|record| {
                inspection.replay(record.offset.0, record.key.unwrap_or_default(), record.value);
                true
            })
        });
        read.await?;
    }
    Ok(inspection)
}
