//! The fuzz targets: each is a function that panics if an input breaks its rule.

#[cfg(feature = "all-parsers")]
pub mod bucket_objects;
pub mod epoch_checkpoint;
#[cfg(feature = "all-parsers")]
pub mod group_records;
pub mod journal_file;
pub mod log_directory;
pub mod log_operations;
#[cfg(feature = "all-parsers")]
pub mod login_tokens;
#[cfg(feature = "all-parsers")]
pub mod metadata_records;
pub mod offset_index;
#[cfg(feature = "all-parsers")]
pub mod principal_names;
pub mod producer_snapshot;
pub mod quarantine;
pub mod record_batch;
#[cfg(feature = "all-parsers")]
pub mod registry_requests;
#[cfg(feature = "all-parsers")]
pub mod request_decode;
#[cfg(feature = "all-parsers")]
pub mod schema_formats;
pub mod segment_recovery;
#[cfg(feature = "all-parsers")]
pub mod source_responses;
#[cfg(feature = "all-parsers")]
pub mod text_files;
pub mod time_index;
pub mod transaction_index;
#[cfg(feature = "all-parsers")]
pub mod transaction_records;
#[cfg(feature = "all-parsers")]
pub mod zookeeper_replies;

/// A target, as the replay of the gate runs it.
pub struct Target {
    pub name: &'static str,
    pub run: fn(&[u8]),
    /// Mutations of each seed. They take under a second for all seeds together.
    pub mutations: u32,
}

#[cfg(feature = "all-parsers")]
macro_rules! targets {
    ($($name:ident: $mutations:literal,)*) => {
        &[$(Target { name: stringify!($name), run: $name::run, mutations: $mutations },)*]
    };
}

#[cfg(feature = "all-parsers")]
pub const ALL: &[Target] = targets! {
    bucket_objects: 1_000,
    epoch_checkpoint: 10_000,
    group_records: 200,
    journal_file: 2_000,
    log_directory: 2,
    log_operations: 20,
    login_tokens: 1_000,
    metadata_records: 400,
    offset_index: 10_000,
    principal_names: 1_000,
    producer_snapshot: 10_000,
    quarantine: 10_000,
    record_batch: 200,
    registry_requests: 60,
    request_decode: 400,
    schema_formats: 40,
    segment_recovery: 4_000,
    source_responses: 400,
    text_files: 4_000,
    time_index: 10_000,
    transaction_index: 10_000,
    transaction_records: 2_000,
    zookeeper_replies: 2_000,
};

/// Splits off a part that begins with its two-byte length. A length beyond the input takes all of it.
#[cfg(feature = "all-parsers")]
fn part(bytes: &[u8]) -> (&[u8], &[u8]) {
    match bytes.split_first_chunk::<2>() {
        Some((length, rest)) => rest.split_at(usize::from(u16::from_be_bytes(*length)).min(rest.len())),
        None => (bytes, &[]),
    }
}
