//! The arguments that `schema register` and `schema check` share: a schema for a subject.

use std::path::PathBuf;

use clap::{Args, ValueEnum};
use operations::schema::{Version, parse_reference};
use operations::{Input, Parsed};
use schemas::Format;

use super::file;
use crate::CliError;
use crate::request::request;

#[derive(Debug, Args)]
pub struct Candidate {
    /// Serializers use TOPIC-value and TOPIC-key by default.
    #[arg(value_name = "SUBJECT")]
    pub subject: String,
    /// The file of the schema, in UTF-8 or UTF-16. - is the standard input.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    /// The format of the schema [default: by the ending .avsc, .proto or .schema.json, else by the content].
    #[arg(long, value_enum, ignore_case = true)]
    format: Option<FormatArg>,
    /// A registered schema that this one uses; may be repeated. NAME is Avro's full name, the path of an import, or the text of a
    /// $ref. The default version is the latest.
    #[arg(long = "reference", short, value_name = "NAME=SUBJECT[:VERSION]", value_parser = Parsed::by(parse_reference))]
    references: Vec<Parsed<(String, String, Version)>>,
    /// Normalize the schema first, so that the order of its properties or imports makes no new version.
    #[arg(long)]
    normalize: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum FormatArg {
    Avro,
    Json,
    #[value(alias = "proto")]
    Protobuf,
}

request!(Candidate as flags => schema::Candidate {
    subject, file, references, normalize,
    format: flags.format.map(|format| match format {
        FormatArg::Avro => Format::Avro,
        FormatArg::Json => Format::Json,
        FormatArg::Protobuf => Format::Protobuf,
    }),
    text: Input::default(),
});

impl Candidate {
    pub fn read(&self) -> Result<Input, CliError> {
        file::read(&self.file).map(Input)
    }
}
