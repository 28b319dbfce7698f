//! The treatment of the schema ids in the copied records.

use std::ops::Range;

use client::{AskError, Cluster, FetchedBatch, Reader};
use engine::batch::{Batch, BatchError};
use operations::Error;
use operations::schema::{Registry, Translation, Translator};

use super::link::Link;
use super::repack::Repacker;
use crate::CliError;
use crate::output::Progress;

/// Without a registry to ask, only the first batches of a run are searched for ids: the others need not be decompressed.
const SEARCHED_BATCHES_MAX: usize = 64;

pub enum SchemaIds<'a> {
    Kept,
    /// The ids are kept, because this side has no registry that the command can ask. The user gets a warning if there are any.
    Unchecked {
        side: &'static str,
        batches_left: usize,
    },
    Translated(Box<Translator<'a>>),
}

/// A fetched batch that waits for the registries.
struct Held {
    partition: i32,
    bytes: Vec<u8>,
    wanted: Range<i64>,
    is_visible: bool,
}

impl<'a> SchemaIds<'a> {
    pub async fn of(link: &'a Link<'a>) -> Result<SchemaIds<'a>, CliError> {
        let (from, to) = (link.source.cluster, link.destination.cluster);
        // Not by the cluster id: all clusters from one compose file share theirs.
        if from.brokers() == to.brokers() {
            return Ok(SchemaIds::Kept);
        }
        for (side, cluster) in [("source", from), ("destination", to)] {
            if !has_registry(cluster).await? {
                let batches_left = SEARCHED_BATCHES_MAX;
                return Ok(SchemaIds::Unchecked { side, batches_left });
            }
        }
        let translator = Translator::new(from, &link.source.topic.name, to, &link.destination.topic.name);
        Ok(SchemaIds::Translated(Box::new(translator)))
    }

    /// Fetches once, and adds the batches to `repacker`. The outer error is that of the fetch.
    pub async fn read(
        &mut self,
        link: &Link<'_>,
        reader: &mut Reader,
        repacker: &mut Repacker,
        progress: &Progress,
    ) -> Result<Result<(), CliError>, AskError> {
        let cluster = link.source.cluster;
        let SchemaIds::Translated(translator) = self else {
            let read = reader.read(cluster, |batch| {
                self.search(batch, progress)?;
                repacker.add(batch, None)
            });
            return read.await.map(Ok);
        };
        let mut batches = Vec::new();
        let read = reader.read(cluster, |batch| {
            batches.push(Held {
                partition: batch.partition,
                bytes: batch.batch.bytes().to_vec(),
                wanted: batch.wanted.clone(),
                is_visible: batch.is_visible,
            });
            Ok(batch.wanted.end)
        });
        read.await?;
        // Boxed, because the compiler limits the depth of types.
        let translated = Box::pin(translate(translator, &link.source.topic.name, batches, repacker)).await;
        translator
            .take_warnings()
            .iter()
            .for_each(|text| progress.warn(text));
        Ok(translated.map_err(|error| CliError::Explained {
            text: format!("cannot bring a schema to the destination's registry (--keep-schema-ids copies without it): {error}"),
            cause: Box::new(error.into()),
        }))
    }

    pub fn translations(&self) -> Vec<Translation> {
        match self {
            SchemaIds::Translated(translator) => translator.translations().cloned().collect(),
            _ => Vec::new(),
        }
    }

    fn search(&mut self, batch: &FetchedBatch<'_>, progress: &Progress) -> Result<(), BatchError> {
        let SchemaIds::Unchecked {
            side,
            batches_left: left @ 1..,
        } = self
        else {
            return Ok(());
        };
        *left -= 1;
        let mut has_ids = false;
        batch.for_each_record(|record| {
            has_ids = Translator::may_name_schema(record);
            !has_ids
        })?;
        if has_ids {
            *left = 0;
            progress.warn(&format!(
                "the records seem to have schema ids, and keep them, because the {side} has no built-in schema registry: consumers of \
                 the copy need the source's registry, or one with its ids. --keep-schema-ids hides this warning"
            ));
        }
        Ok(())
    }
}

async fn has_registry(cluster: &Cluster) -> Result<bool, Error> {
    match Registry(cluster).require().await {
        Err(Error::Ask(AskError::NoRegistry(_))) => Ok(false),
        answer => answer.map(|()| true),
    }
}

async fn translate(
    translator: &mut Translator<'_>,
    topic: &str,
    batches: Vec<Held>,
    repacker: &mut Repacker,
) -> Result<(), Error> {
    translator.forget_unknown();
    for held in batches {
        let damaged = |source| AskError::Records {
            what: format!("{topic}-{}", held.partition),
            source,
        };
        let batch = FetchedBatch {
            topic,
            partition: held.partition,
            batch: Batch::only(&held.bytes).map_err(damaged)?,
            wanted: held.wanted.clone(),
            is_visible: held.is_visible,
        };
        let changes = translator.prepare(&batch).await?;
        repacker
            .add(&batch, changes.then_some(&*translator))
            .map_err(damaged)?;
    }
    Ok(())
}
