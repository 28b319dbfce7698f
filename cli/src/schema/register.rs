//! `ringlog schema register`.

use clap::Args;
use operations::schema::Registered;

use super::candidate::Candidate;
use crate::request::request;
use crate::target::Target;
use crate::{CliError, output};

#[derive(Debug, Args)]
pub struct Register {
    #[command(flatten)]
    candidate: Candidate,
    #[command(flatten)]
    target: Target,
}

request!(Register as flags => schema::Register { candidate: flags.candidate.request() });

impl Register {
    pub fn run(self) -> Result<(), CliError> {
        let mut request = self.request();
        request.candidate.text = self.candidate.read()?;
        let (done, subject) = (self.target.ask(&request)?, &self.candidate.subject);
        let Registered { version, id, is_new } = done.value;
        match (self.target.json, is_new) {
            (true, _) => output::View::json(&done.json).print(),
            (false, true) => output::line(&format!("registered version {version} of {subject} with id {id}")),
            (false, false) => output::line(&format!(
                "{subject} has this schema already: version {version}, id {id}"
            )),
        }
        Ok(())
    }
}
