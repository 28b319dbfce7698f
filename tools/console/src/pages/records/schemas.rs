//! The schemas of one view's records. They are loaded as the user, and end with the view, so no user sees those of another.

use std::cell::Cell;
use std::time::Duration;

use client::Cluster;
use engine::batch::Record;
use operations::schema::{DecodedRecord, Decoder, Parts, Registry, Side, split_context};

use super::read::ANSWER_BYTES_MAX;
use crate::visit::Visit;

/// A registry without a leader delays a page by about this much. Its records then show as bytes.
const TIMEOUT: Duration = Duration::from_secs(4);
/// Random bytes name another unknown schema in each record. After this many, no more are looked up.
const FAILURES_MAX: usize = 32;
/// A larger key or value is not decoded: that would hold up the console's other requests.
const DECODED_BYTES_MAX: usize = 4 << 20;

pub struct Schemas {
    /// Connects when it is first asked. A lookup may wait at the broker, and the session's other pages must not wait behind it.
    cluster: Cluster,
    topic: String,
    decoder: Decoder,
    waited: Cell<Duration>,
    subjects: Cell<Option<Subjects>>,
}

/// Whether a topic has the subjects TOPIC-key and TOPIC-value, in any context.
#[derive(Debug, Clone, Copy, Default)]
pub struct Subjects {
    pub has_key: bool,
    pub has_value: bool,
}

impl Schemas {
    /// `None` if the registry is off.
    pub fn of(visit: &Visit, topic: &str) -> Option<Schemas> {
        visit.has_registry.then(|| Schemas {
            cluster: visit.cluster.beside_with_limit(TIMEOUT, ANSWER_BYTES_MAX),
            topic: topic.to_owned(),
            decoder: Decoder::new(Parts::All),
            waited: Cell::default(),
            subjects: Cell::default(),
        })
    }

    /// Lets a view that stays open try again what has failed.
    pub fn renew(&self) {
        self.waited.take();
        self.decoder.forget_old_failures();
    }

    /// Asks the registry once. Records are shown without it too, so a failure counts as no subject.
    pub async fn subjects(&self) -> Subjects {
        if let Some(subjects) = self.subjects.get() {
            return subjects;
        }
        let topic = &self.topic;
        let names = Registry(&self.cluster)
            .subjects(&format!(":*:{topic}-"))
            .await
            .unwrap_or_default();
        let has = |name: String| names.iter().any(|subject| split_context(subject).1 == name);
        let subjects = Subjects {
            has_key: has(format!("{topic}-key")),
            has_value: has(format!("{topic}-value")),
        };
        self.subjects.set(Some(subjects));
        subjects
    }

    pub async fn load(&self, record: &Record<'_>) {
        if self.decoder.is_ready(&self.topic, record)
            || self.waited.get() >= TIMEOUT
            || self.decoder.failure_count() >= FAILURES_MAX
        {
            return;
        }
        let (began, failures) = (reactor::now(), self.decoder.failure_count());
        self.decoder.load(&self.cluster, &self.topic, record).await;
        if self.decoder.failure_count() > failures {
            self.waited
                .set(self.waited.get() + reactor::now().saturating_since(began));
        }
    }

    /// Whether the key or the value names a schema that the user may read.
    pub async fn has_schema_of(&self, record: &Record<'_>) -> bool {
        self.load(record).await;
        self.decoder.knows_schema_of(&self.topic, record)
    }

    /// Call [`Schemas::load`] first.
    pub fn decode(&self, record: &Record<'_>) -> DecodedRecord {
        self.decoder.decode(
            &self.topic,
            &Record {
                key: record.key.filter(|key| key.len() <= DECODED_BYTES_MAX),
                value: record.value.filter(|value| value.len() <= DECODED_BYTES_MAX),
                ..*record
            },
        )
    }

    /// Call [`Schemas::load`] first.
    pub fn encode_like(&self, record: &Record<'_>, side: Side, json: &str) -> Result<Vec<u8>, String> {
        self.decoder.encode_like(&self.topic, record, side, json)
    }
}
