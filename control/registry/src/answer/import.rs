//! The registration of a schema in the mode IMPORT, where the client chooses the id and the version.

use schemas::Format;

use super::call::Call;
use super::candidate::Candidate;
use super::register::Addition;
use crate::content::{Content, LATEST};
use crate::error::{Code, Refusal};
use crate::subject;

impl Call<'_> {
    /// A version as another registry has it. It keeps its text, because records may name it by the guid of that text.
    pub fn import(
        &self,
        candidate: &Candidate<'_>,
        id: i32,
        number: Option<i32>,
    ) -> Result<Addition, Refusal> {
        let subject = candidate.subject;
        let parsed = self.parsed(candidate)?;
        let number = number
            .filter(|&number| number != LATEST)
            .map_or_else(|| self.next_number(subject), Ok)?;
        if let Some(taken) = self
            .state
            .version(subject, number)
            .filter(|version| version.schema.id != id)
        {
            return Err(Code::IdDoesNotMatch.because(format!(
                "Version {number} of subject '{subject}' has the id {}, not {id}",
                taken.schema.id
            )));
        }
        let is_descriptor =
            candidate.format == Format::Protobuf && !candidate.text.trim().contains([' ', ';']);
        let text = if candidate.normalize || is_descriptor {
            &parsed.text
        } else {
            candidate.text
        };
        let content = Content::new(candidate.format, text, candidate.extras.clone());
        let Some(schema) = self.state.schema(subject::context_of(subject), id) else {
            return Ok(Addition { number, id, content });
        };
        let known = self.state.content(schema);
        let prints_alike = || {
            self.parser
                .stored(schema)
                .is_ok_and(|it| it.stored_text() == parsed.schema.stored_text())
        };
        if *known == content
            || (known.format == content.format && known.extras() == content.extras() && prints_alike())
        {
            return Ok(Addition {
                number,
                id,
                content: known.duplicate(),
            });
        }
        Err(Code::OperationNotPermitted.because(format!("The id {id} belongs to another schema")))
    }
}
