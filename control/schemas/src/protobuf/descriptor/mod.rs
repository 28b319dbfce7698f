//! Converts between a tree and an encoded `FileDescriptorProto`. The field numbers are those of `descriptor.proto`.

mod kept_options;
mod reader;
mod writer;

pub(super) use reader::read;
pub(super) use writer::write;

// The values of `FieldDescriptorProto.Type` that are no scalars.
const GROUP: u64 = 10;
const MESSAGE: u64 = 11;
const ENUM: u64 = 14;
