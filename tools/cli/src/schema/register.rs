//! `ringlog schema register`.

use std::collections::BTreeMap;
use std::path::PathBuf;

use clap::Args;
use operations::schema::{self, Reference, Registered, Version};
use operations::{Input, Parsed};
use schemas::Format;
use serde_json::Value;

use super::candidate::Candidate;
use super::imports::{self, Import};
use crate::request::request;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Register {
    #[command(flatten)]
    candidate: Candidate,
    /// Also register the files that a .proto file imports, from this folder; may be repeated. The subject of each is the path in
    /// its import statement, as for Confluent's serializers. Imports that --reference names need no file.
    #[arg(
        long = "import-path",
        short = 'I',
        visible_alias = "proto-path",
        value_name = "DIR"
    )]
    import_paths: Vec<PathBuf>,
    #[command(flatten)]
    target: Target,
}

request!(Register as flags => schema::Register { candidate: flags.candidate.request() });

/// The name of an import, its subject and its version.
type Link = Parsed<(String, String, Version)>;

impl Register {
    pub fn run(self) -> Result<(), CliError> {
        let mut request = self.request();
        request.candidate.text = self.candidate.read()?;
        let done = if self.import_paths.is_empty() {
            self.target.ask(&request)?
        } else {
            self.with_imports(request)?
        };
        match self.target.json {
            true => output::View::json(&done.json).print(),
            false => report(&self.candidate.subject, &done.value),
        }
        Ok(())
    }

    /// Reads all files first, so that a missing one or a cycle registers nothing.
    fn with_imports(
        &self,
        mut request: schema::Register,
    ) -> Result<operations::Answer<Registered>, CliError> {
        let root = &mut request.candidate;
        if *root.format.get_or_insert(Format::Protobuf) != Format::Protobuf {
            return Err(CliError::Usage("--import-path is only for Protobuf".to_owned()));
        }
        let given = Vec::from_iter(root.references.iter().map(|link| link.0.as_str()));
        let files = imports::load(&root.file, &root.text.0, &self.import_paths, &given)?;
        let mut links =
            BTreeMap::from_iter(root.references.iter().map(|link| (link.0.clone(), link.clone())));
        self.target.run(async |cluster| {
            let mut answers = Vec::new();
            for Import { name, path, text } in files {
                let reference = Reference {
                    name: name.clone(),
                    subject: name.clone(),
                    version: 0,
                };
                let candidate = schema::Candidate {
                    subject: reference.subject_below(&request.candidate.subject),
                    file: path,
                    format: Some(Format::Protobuf),
                    references: links_of(&text, &links),
                    normalize: request.candidate.normalize,
                    text: Input(text),
                };
                let import = schema::Register { candidate };
                let done = import.ask(&cluster).await.map_err(|error| CliError::Explained {
                    text: format!("{}: {error}", import.candidate.file.display()),
                    cause: Box::new(error.into()),
                })?;
                if !self.target.json {
                    report(&import.candidate.subject, &done.value);
                }
                let version = done.value.version;
                let link = Parsed {
                    text: format!("{name}={name}:{version}"),
                    value: (reference.name, reference.subject, Version::Number(version)),
                };
                links.insert(name, link);
                answers.push(done.json);
            }
            request.candidate.references = links_of(&request.candidate.text.0, &links);
            let mut done = request.ask(&cluster).await?;
            done.json["imports"] = Value::Array(answers);
            Ok(done)
        })
    }
}

fn links_of(text: &str, links: &BTreeMap<String, Link>) -> Vec<Link> {
    let names = imports::direct(text).into_iter();
    names.filter_map(|name| links.get(name).cloned()).collect()
}

fn report(subject: &str, &Registered { version, id, is_new }: &Registered) {
    output::line(&match is_new {
        true => format!("registered version {version} of {subject} with id {id}"),
        false => format!("{subject} has this schema already: version {version}, id {id}"),
    });
}
