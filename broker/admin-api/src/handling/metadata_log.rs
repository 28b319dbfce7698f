//! Turns a part of the metadata log into lines for people.

use std::collections::BTreeMap;

use bytes::Bytes;
use metadata::image::ClusterImage;
use metadata::record::Record;
use metadata::service::LogPart;
use net::activity;
use net::metadata_log::{LogLine, LogPage};
use shard::Shard;
use types::{ErrorCode, Offset};

/// An encoded [`LogPage`].
pub async fn page(shard: &Shard, from: i64) -> Result<Bytes, ErrorCode> {
    let part = shard.node.metadata_log.read(Offset(from)).await;
    let part = part.ok_or(ErrorCode::RequestTimedOut)?;
    let image = ClusterImage::clone(&shard.image());
    // One batch can have 10,000 records, which take longer than a time slice.
    Ok(reactor::background(move || activity::encode(&lines(part, from, &image))).await)
}

fn lines(part: LogPart, from: i64, image: &ClusterImage) -> LogPage {
    // The image lacks the topics that were deleted since.
    let mut created = BTreeMap::new();
    for record in part.batches.iter().flat_map(|batch| &batch.records) {
        if let Record::Topic(topic) = record {
            created.insert(topic.topic_id, &topic.name);
        }
    }
    let topic_name = |id| match image.topic(id) {
        Some(topic) => Some(topic.name.to_string()),
        None => created.get(&id).map(ToString::to_string),
    };
    let mut lines = Vec::new();
    for batch in &part.batches {
        let records = batch
            .records
            .iter()
            .map(|record| (record.kind(), record.sentence(&topic_name)));
        let controls = batch
            .control_sentences
            .iter()
            .map(|text| ("ControlRecord", text.clone()));
        let numbered = (batch.base_offset.0..).zip(records.chain(controls));
        lines.extend(
            numbered
                .filter(|(offset, _)| *offset >= from)
                .map(|(offset, (kind, text))| LogLine {
                    offset,
                    timestamp: batch.timestamp.0,
                    controller_epoch: batch.epoch.0,
                    kind: kind.to_owned(),
                    text,
                }),
        );
    }
    LogPage {
        start_offset: part.start.0,
        end_offset: part.end.0,
        lines,
    }
}
