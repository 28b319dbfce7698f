//! `ringlog schema show`.

use clap::Args;
use operations::schema::{Reference, Shown, Version, parse_key, schema_lines};
use operations::{Answer, Parsed};
use schemas::frame::SchemaKey;

use crate::CliError;
use crate::output::{self, Style, View};
use crate::request::{request, unless};
use crate::target::Target;

#[derive(Debug, Args)]
pub struct Show {
    #[arg(value_name = "SUBJECT", required_unless_present = "id")]
    subject: Option<String>,
    /// A number, or latest.
    #[arg(value_name = "VERSION", default_value = "latest")]
    number: Version,
    /// Show the schema with this id or guid, and the subjects that have it. Each context counts its own ids, and SUBJECT selects one.
    #[arg(long, value_name = "ID", conflicts_with_all = ["number", "deleted"], value_parser = Parsed::by(parse_key))]
    id: Option<Parsed<SchemaKey>>,
    /// Also find versions that are soft-deleted.
    #[arg(long)]
    deleted: bool,
    /// Print only the schema, as a file for `schema register`.
    #[arg(long, conflicts_with = "json")]
    schema_only: bool,
    #[command(flatten)]
    target: Target,
}

request!(Show as flags => schema::Show { subject, number: unless(flags.number, Version::Latest), id, deleted });

impl Show {
    pub fn run(self) -> Result<(), CliError> {
        let Answer {
            value: shown, json, ..
        } = self.target.ask(&self.request())?;
        let lines = schema_lines(shown.entry.format, &shown.entry.text);
        if self.target.json {
            View::json(&json).print();
        } else if self.schema_only {
            output::export(&lines.join("\n"));
        } else {
            self.facts(&shown).print();
            output::lines(&format!("\n{}", lines.join("\n")));
        }
        Ok(())
    }

    fn facts(&self, shown: &Shown) -> View {
        let (mut view, entry) = (View::text(), &shown.entry);
        let mut fact = |label: &str, fact: &str| {
            view.line(&[(Style::Heading, &format!("{label:<15}")), (Style::Plain, fact)]);
        };
        if let (Some(subject), None) = (&self.subject, &self.id) {
            fact("subject", subject);
            fact("version", &entry.version.to_string());
            fact(
                "versions",
                &Vec::from_iter(shown.versions.iter().map(i32::to_string)).join(", "),
            );
        }
        shown.id.iter().for_each(|id| fact("id", &id.to_string()));
        entry.guid.iter().for_each(|guid| fact("guid", guid));
        fact("format", entry.format.name());
        shown.level.iter().for_each(|level| fact("compatibility", level));
        for (subject, version) in &shown.subjects {
            fact("subject", &format!("{subject}, version {version}"));
        }
        for Reference {
            name,
            subject,
            version,
        } in &entry.references
        {
            fact("reference", &format!("{name}: {subject}, version {version}"));
        }
        view
    }
}
