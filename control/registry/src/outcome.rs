//! The decision on one request.

use crate::authorization::Denial;
use crate::http::Response;
use crate::record::Record;

/// Facts about the host that `/v1/metadata` reports.
#[derive(Clone, Copy, Debug, Default)]
pub struct Server<'a> {
    pub cluster_id: &'a str,
    pub version: &'a str,
    pub commit: &'a str,
}

#[derive(Clone, Debug)]
pub struct Outcome {
    /// Valid only when `records` are committed.
    pub response: Response,
    /// One batch for `_schemas-0`, of at most [`MAX_BATCH_BYTES`](crate::MAX_BATCH_BYTES). Empty unless the route is a write.
    pub records: Vec<Record>,
    /// The effect of `records`, for the audit trail.
    pub change: Option<Change>,
    /// The permission that the client lacked, for the audit trail.
    pub denial: Option<Denial>,
    /// Whether records that this copy still lacks could change the answer. False for a schema that was found by its id or guid.
    pub may_be_stale: bool,
}

/// A change of the registry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub action: Action,
    /// With its context, as in `:.a:name`. `None` for the global config or mode.
    pub subject: Option<String>,
    /// Details of the change, such as `version=3 id=17` or `mode=IMPORT`. Never the text of a schema.
    pub details: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    RegisterSchema,
    DeleteSchemaVersion,
    DeleteSubject,
    DeleteContext,
    UpdateConfig,
    DeleteConfig,
    UpdateMode,
    DeleteMode,
}

impl Action {
    pub const fn name(self) -> &'static str {
        match self {
            Action::RegisterSchema => "RegisterSchema",
            Action::DeleteSchemaVersion => "DeleteSchemaVersion",
            Action::DeleteSubject => "DeleteSubject",
            Action::DeleteContext => "DeleteContext",
            Action::UpdateConfig => "UpdateConfig",
            Action::DeleteConfig => "DeleteConfig",
            Action::UpdateMode => "UpdateMode",
            Action::DeleteMode => "DeleteMode",
        }
    }
}
