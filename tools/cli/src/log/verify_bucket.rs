//! `ringlog log verify URL`: checks the objects of tiered storage.

use serde_json::{Value, json};
use tiered::bucket::{Bucket, Listed};
use tiered::verify::{Fault, Inventory, Report};

use super::finding::{Finding, Problem};
use crate::output::Progress;
use crate::target::on_reactor;
use crate::{CliError, output};

/// The text names this many orphans. The JSON has all.
const ORPHANS_SHOWN_MAX: usize = 20;

pub fn run(bucket: &Bucket, is_json: bool) -> Result<(), CliError> {
    let (files, report) = on_reactor(check(bucket))??;
    let findings: Vec<Finding> = report.faults.iter().map(finding).collect();
    let json = || {
        let orphan = |orphan: &Listed| json!({"file": orphan.key, "bytes": orphan.size_bytes});
        json!({
            "files": files,
            "partitions": report.partition_count,
            "segments": report.segment_count,
            "bytes": report.size_bytes,
            "findings": findings.iter().map(Finding::to_json).collect::<Vec<Value>>(),
            "orphans": report.orphans.iter().map(orphan).collect::<Vec<Value>>(),
            "empty_folders": report.empty_folders,
        })
    };
    output::emit(is_json, json, || text(files, &report, &findings));
    match findings.len() {
        0 => Ok(()),
        findings => Err(CliError::Damaged { findings, files }),
    }
}

/// Returns the number of objects, too.
async fn check(bucket: &Bucket) -> Result<(usize, Report), CliError> {
    let url = bucket.url();
    let listed = bucket.list("").await;
    let inventory =
        Inventory::of(listed.map_err(|error| CliError::Bucket(format!("cannot list {url}: {error}")))?);
    let object_count = inventory.object_count();
    if object_count == 0 {
        return Err(CliError::Bucket(format!(
            "{url} has no objects of ringlog: check the prefix"
        )));
    }
    let progress = Progress::start(Some(inventory.size_bytes()));
    progress.show(0, format!("{object_count} objects"));
    let report = inventory.verify(bucket, &|bytes| progress.advance(bytes)).await;
    let report = report.map_err(|error| CliError::Bucket(format!("{url}: {error}")))?;
    Ok((object_count, report))
}

fn finding(fault: &Fault) -> Finding {
    Finding {
        file: fault.key.clone().into(),
        position: fault.position,
        problem: Problem::Unreadable {
            of: fault.of,
            why: fault.why.clone(),
        },
    }
}

fn text(object_count: usize, report: &Report, findings: &[Finding]) -> String {
    let mut lines: Vec<String> = findings.iter().map(ToString::to_string).collect();
    let shown = report.orphans.iter().take(ORPHANS_SHOWN_MAX);
    lines.extend(shown.map(|orphan| format!("{}: orphan", orphan.key)));
    if !report.orphans.is_empty() {
        lines.push(format!(
            "{} orphans with {} bytes: no manifest names them. They are uploads in progress, or wait for the leader's sweep.",
            report.orphans.len(),
            report.orphans.iter().map(|orphan| orphan.size_bytes).sum::<u64>(),
        ));
    }
    let empty = report.empty_folders.iter();
    lines.extend(empty.map(|folder| {
        format!("{folder}: no objects. The topic has uploaded nothing yet, or its folder is gone.")
    }));
    if findings.is_empty() {
        lines.push(format!(
            "{object_count} objects, {} partitions, {} segments with {} bytes, no problems",
            report.partition_count, report.segment_count, report.size_bytes
        ));
    }
    lines.join("\n")
}
