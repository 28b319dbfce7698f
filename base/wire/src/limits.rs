//! Limits of the counts and lengths in a message. The numbers are those of Kafka 4.4's decoders. Kafka applies them
//! to each array and each struct. Here they hold for the sum over a message, so that a decoder needs memory in
//! proportion to the frame.

/// Array elements of one message, all arrays together.
pub const ARRAY_ELEMENTS_MAX: usize = 1_000_000;

/// Unknown tagged fields of one message, all structs together.
pub const TAGGED_FIELDS_MAX: usize = 10_000;

/// Bytes of one string. The classic encoding allows no more, and Kafka rejects more in the flexible one.
pub const STRING_BYTES_MAX: usize = i16::MAX as usize;
