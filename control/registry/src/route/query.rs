//! The query of a request. Unknown parameters are ignored.

use std::borrow::Cow;

use super::Options;
use crate::error::{Code, Refusal};
use crate::state::Version;

pub(super) struct Query<'a>(pub &'a str);

/// How a route treats soft-deleted versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deleted {
    Hidden,
    Included,
    Only,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Page {
    pub offset: usize,
    pub limit: usize,
}

/// The parameter `format`: the form in which an answer has a schema.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Spelling {
    Stored,
    /// Protobuf as a descriptor in base64.
    Serialized,
    /// Avro with the definitions of the types that it refers to.
    Resolved,
}

impl<'a> Query<'a> {
    pub fn all(&self, name: &'static str) -> impl Iterator<Item = Cow<'a, str>> + use<'a> {
        form_urlencoded::parse(self.0.as_bytes())
            .filter(move |pair| pair.0 == name)
            .map(|pair| pair.1)
    }

    pub fn text(&self, name: &'static str) -> Option<Cow<'a, str>> {
        self.all(name).next()
    }

    pub fn flag(&self, name: &'static str) -> bool {
        self.text(name)
            .is_some_and(|value| value.eq_ignore_ascii_case("true"))
    }

    pub fn options(&self) -> Result<Options, Refusal> {
        let deleted = match (self.flag("deletedOnly"), self.flag("deleted")) {
            (true, _) => Deleted::Only,
            (false, true) => Deleted::Included,
            (false, false) => Deleted::Hidden,
        };
        let spelling = match self.text("format") {
            Some(name) if name.eq_ignore_ascii_case("serialized") => Spelling::Serialized,
            Some(name) if name.eq_ignore_ascii_case("resolved") => Spelling::Resolved,
            _ => Spelling::Stored,
        };
        let page = Page {
            offset: self.count("offset")?.unwrap_or(0),
            limit: self
                .count("limit")?
                .filter(|&limit| limit > 0)
                .unwrap_or(usize::MAX),
        };
        Ok(Options {
            deleted,
            page,
            spelling,
            normalize: self.flag("normalize"),
        })
    }

    /// Clients send -1 for "no limit".
    fn count(&self, name: &'static str) -> Result<Option<usize>, Refusal> {
        let Some(text) = self.text(name).filter(|text| !text.is_empty()) else {
            return Ok(None);
        };
        let number = text.parse::<i64>();
        let number =
            number.map_err(|_| Code::BadRequest.because(format!("Invalid {name}: expected a number")))?;
        Ok(usize::try_from(number).ok())
    }
}

impl Deleted {
    pub fn shows(self, version: &Version) -> bool {
        match self {
            Deleted::Hidden => !version.is_deleted,
            Deleted::Included => true,
            Deleted::Only => version.is_deleted,
        }
    }
}
