//! Limits on requests and answers.

/// The body of a request. JSON's escapes and the spaces of a formatted schema make it longer than the record that stores the schema.
pub const MAX_BODY_BYTES: usize = 4 << 20;
/// Keys and values of the records of one request, with their framing. With the batch's header they fit Kafka's default of
/// `max.message.bytes`, so that any mirror can copy them. It is also Confluent's limit on a schema.
pub const MAX_BATCH_BYTES: usize = 1_040_000;
/// The body of an answer. Clients ask for longer lists with `offset` and `limit`.
pub const MAX_ANSWER_BYTES: usize = 32 << 20;

/// The text of a schema as a client sends it, with spaces and comments. It is checked before the text is parsed.
pub(crate) const MAX_SCHEMA_BYTES: usize = 2 << 20;
/// Direct and indirect references of one schema. Large Protobuf projects reach a few hundred files.
pub(crate) const MAX_REFERENCES: usize = 1_000;
/// The texts of the direct and indirect references of one schema.
pub(crate) const MAX_REFERENCED_BYTES: usize = 8 << 20;
/// Stored texts that one request may have parsed, such as for a transitive check: a few seconds of work.
pub(crate) const MAX_PARSED_BYTES: usize = 64 << 20;
/// The name of a new subject. It is part of every key.
pub(crate) const MAX_SUBJECT_BYTES: usize = 2_048;
/// One record holds the highest ids of all contexts, and these two limits keep it within a batch.
pub(crate) const MAX_CONTEXTS: usize = 3_000;
pub(crate) const MAX_CONTEXT_BYTES: usize = 255;
/// Entries in an answer of `GET /schemas`, as in Confluent's server.
pub(crate) const MAX_LISTED_SCHEMAS: usize = 1_000;
/// Reasons in the answer to an incompatible schema.
pub(crate) const MAX_INCOMPATIBILITIES: usize = 100;
