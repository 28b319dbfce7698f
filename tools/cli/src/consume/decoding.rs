//! Reports the records that `--decode` could not decode.

use engine::batch::Record;
use operations::schema::DecodedRecord;

use crate::{CliError, output};

/// A topic whose schema was deleted would otherwise bury its records in warnings.
const WARNINGS_MAX: usize = 100;

#[derive(Default)]
pub struct Failures {
    failed: usize,
    total: usize,
}

impl Failures {
    /// Counts a record that was printed.
    pub fn note(&mut self, topic: &str, partition: i32, record: &Record<'_>, decoded: &DecodedRecord) {
        self.total += 1;
        let mut has_failed = false;
        for (name, part) in [("key", &decoded.key), ("value", &decoded.value)] {
            let Some((schema, Err(why))) = part.as_ref().map(|part| (part.schema, &part.json)) else {
                continue;
            };
            has_failed = true;
            if self.failed < WARNINGS_MAX {
                let offset = record.offset.0;
                output::warn(&format!(
                    "{topic}-{partition} at offset {offset}: cannot decode the {name} by schema {schema}: {why}"
                ));
            }
        }
        if has_failed && self.failed == WARNINGS_MAX {
            output::warn("further records that cannot be decoded are only counted");
        }
        self.failed += usize::from(has_failed);
    }

    /// The command fails at its end, so that a script does not take the bytes for JSON.
    pub fn result(&self) -> Result<(), CliError> {
        let Failures { failed, total } = *self;
        if failed == 0 {
            return Ok(());
        }
        Err(CliError::Explained {
            text: format!("{failed} of {total} records could not be decoded, and were printed as they are"),
            cause: Box::new(CliError::Some {
                failed,
                total,
                what: "records",
            }),
        })
    }
}
