//! The routes of the REST API: what a request asks for, checked as far as that needs no state.

mod body;
mod encoding;
mod query;
mod table;

pub(crate) use body::{Draft, Tagging};
pub(crate) use query::{Deleted, Page, Spelling};

use crate::content::Guid;
use crate::http::{Request, Response};
use crate::settings::{Config, Mode};
use crate::subject::Prefix;

/// A request that names a route and has a valid body.
#[derive(Clone, Debug)]
pub struct Route {
    pub(crate) operation: Operation,
    pub(crate) options: Options,
    pub(crate) answer_type: &'static str,
}

/// Parameters of the query that several routes have.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Options {
    pub deleted: Deleted,
    pub page: Page,
    pub spelling: Spelling,
    pub normalize: bool,
}

/// Subjects and scopes are qualified names.
#[derive(Clone, Debug)]
pub(crate) enum Operation {
    Root,
    Types,
    ClusterId,
    ServerVersion,
    ListContexts,
    DeleteContext(String),
    ListSchemas {
        prefix: Prefix,
        latest_only: bool,
    },
    ListSubjects(Prefix),
    /// `subject` may be only a context, or empty.
    ById {
        id: i32,
        subject: String,
        part: IdPart,
    },
    ByGuid(Guid),
    IdsOfGuid(Guid),
    Subject(String, OnSubject),
    Setting(String, OnSetting),
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum IdPart {
    Entry { with_max_id: bool },
    Text,
    Subjects,
    Versions,
}

/// A version is its number or [`LATEST`](crate::content::LATEST).
#[derive(Clone, Debug)]
pub(crate) enum OnSubject {
    ListVersions,
    Entry(i32),
    Text(i32),
    ReferencedBy(i32),
    LatestWith(Vec<(String, String)>),
    LookUp(Box<Draft>),
    Register(Box<Draft>),
    Check {
        draft: Box<Draft>,
        version: Option<i32>,
        verbose: bool,
    },
    Delete(Deletion),
    DeleteVersion(i32, Deletion),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Deletion {
    Soft,
    Permanent,
}

#[derive(Clone, Debug)]
pub(crate) enum OnSetting {
    GetConfig { inherited: bool },
    UpdateConfig(Config),
    DeleteConfig,
    GetMode { inherited: bool },
    UpdateMode { mode: Mode, force: bool },
    DeleteMode,
}

impl Route {
    /// The error is the answer to the request.
    pub fn parse(request: &Request) -> Result<Route, Response> {
        let answer_type = request.answer_type();
        match table::parse(request) {
            Ok((operation, options)) => Ok(Route {
                operation,
                options,
                answer_type,
            }),
            Err(refusal) => Err(Response {
                content_type: answer_type,
                ..refusal.response()
            }),
        }
    }

    /// Whether the answer can have records, so that only the writer may give it.
    pub fn is_write(&self) -> bool {
        match &self.operation {
            Operation::DeleteContext(_) => true,
            Operation::Subject(_, operation) => {
                matches!(
                    operation,
                    OnSubject::Register(_) | OnSubject::Delete(_) | OnSubject::DeleteVersion(..)
                )
            }
            Operation::Setting(_, operation) => {
                !matches!(operation, OnSetting::GetConfig { .. } | OnSetting::GetMode { .. })
            }
            _ => false,
        }
    }

    /// Whether it asks for the id or the guid that a record carries.
    pub fn is_by_id(&self) -> bool {
        matches!(self.operation, Operation::ById { .. } | Operation::ByGuid(_))
    }

    /// Whether the answer parses schemas or walks all subjects. The other routes take microseconds.
    pub fn may_be_slow(&self) -> bool {
        self.options.spelling != Spelling::Stored
            || matches!(
                self.operation,
                Operation::ListContexts
                    | Operation::ListSchemas { .. }
                    | Operation::ListSubjects(_)
                    | Operation::Subject(
                        _,
                        OnSubject::LookUp(_) | OnSubject::Register(_) | OnSubject::Check { .. }
                    )
            )
    }
}
