//! Decides which records of a batch a query takes. Decoding is far slower than a search of bytes, so only batches with schemas
//! are decoded.

use engine::batch::{Batch, Record, RecordIter};
use operations::schema::DecodedRecord;

use super::Effort;
use crate::pages::records::query::Query;
use crate::pages::records::schemas::Schemas;

/// In a topic without subjects of its own, these first records tell whether a batch has schemas. Subjects may be named after
/// the types of records.
const PROBED_RECORDS: usize = 3;
/// Decoding a byte costs about as much as searching this many.
const DECODING_FACTOR: usize = 32;

pub struct Sieve<'a> {
    query: &'a Query,
    /// `None`: only the bytes are searched.
    schemas: Option<&'a Schemas>,
    /// A search for a key alone decodes no value.
    reads_values: bool,
}

impl<'a> Sieve<'a> {
    /// `None` if the batch cannot hold a match. `records` are its decompressed records.
    pub async fn of(query: &'a Query, batch: &Batch<'_>, records: &[u8]) -> Option<Sieve<'a>> {
        let mut sieve = Sieve {
            query,
            schemas: None,
            reads_values: query.matcher.reads_values(),
        };
        if let Some(schemas) = query.schemas.as_deref().filter(|_| query.is_search())
            && sieve.needs(schemas, batch, records).await
        {
            sieve.schemas = Some(schemas);
        }
        (sieve.schemas.is_some() || query.matcher.may_take_any(records)).then_some(sieve)
    }

    async fn needs(&self, schemas: &Schemas, batch: &Batch<'_>, records: &[u8]) -> bool {
        let subjects = schemas.subjects().await;
        if subjects.has_key || (subjects.has_value && self.reads_values) {
            return true;
        }
        for record in RecordIter::new(batch, records)
            .take(PROBED_RECORDS)
            .map_while(Result::ok)
        {
            if schemas.has_schema_of(&self.searched(&record)).await {
                return true;
            }
        }
        false
    }

    fn searched<'r>(&self, record: &Record<'r>) -> Record<'r> {
        Record {
            value: record.value.filter(|_| self.reads_values),
            ..*record
        }
    }

    /// `None`: the bytes do not decide, so the caller asks [`Sieve::takes_decoded`]. That keeps futures out of a plain search.
    pub fn takes(&self, record: &Record<'_>) -> Option<bool> {
        self.schemas.is_none().then(|| self.query.matcher.takes(record))
    }

    pub async fn takes_decoded(&self, record: &Record<'_>, effort: &mut Effort) -> bool {
        let Some(schemas) = self.schemas else {
            return false;
        };
        let searched = self.searched(record);
        schemas.load(&searched).await;
        let decoded = schemas.decode(&searched);
        let (is_match, cost) = (self.query.matcher.takes_decoded(record, &decoded), cost(&decoded));
        drop(decoded);
        effort.add(cost).await;
        is_match
    }
}

/// The work of decoding, for [`Effort::add`].
pub fn cost(decoded: &DecodedRecord) -> usize {
    DECODING_FACTOR
        * decoded
            .texts()
            .into_iter()
            .flatten()
            .map(<[u8]>::len)
            .sum::<usize>()
}
