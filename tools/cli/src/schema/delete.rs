//! `ringlog schema delete`.

use clap::Args;
use operations::schema::Version;

use crate::confirm::Confirm;
use crate::request::request;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Delete {
    #[arg(value_name = "SUBJECT")]
    subject: String,
    /// A number, or latest [default: all versions].
    #[arg(value_name = "VERSION")]
    number: Option<Version>,
    /// Also remove the schemas from their ids, unless other subjects have them. Their records cannot be decoded any more.
    #[arg(long)]
    permanent: bool,
    /// Succeed if the subject or the version does not exist.
    #[arg(long)]
    if_exists: bool,
    #[command(flatten)]
    confirm: Confirm,
    #[command(flatten)]
    target: Target,
}

request!(Delete => schema::Delete { subject, number, permanent, if_exists });

impl Delete {
    pub fn run(self) -> Result<(), CliError> {
        let subject = &self.subject;
        let how = if self.permanent { " permanently" } else { "" };
        let done = self.target.change(&self.request(), &self.confirm)?;
        let versions = Vec::from_iter(done.value.iter().map(i32::to_string));
        match &versions[..] {
            _ if self.target.json => output::View::json(&done.json).print(),
            [] => {}
            [version] => output::line(&format!("deleted version {version} of {subject}{how}")),
            _ => output::line(&format!(
                "deleted versions {} of {subject}{how}",
                versions.join(", ")
            )),
        }
        Ok(())
    }
}
