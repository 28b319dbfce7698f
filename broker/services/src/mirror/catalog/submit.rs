//! Changes that a link asks of this cluster's controller.

use std::rc::Rc;

use config::MirrorLink;
use metadata::controller::{ApiError, MirrorChange, MirrorCommand, NamedResult};
use mirror::{Problem, ProblemKind};
use shard::Router;

use crate::mirror::local;

pub(super) async fn submit(
    main: &Rc<Router>,
    link: &MirrorLink,
    change: MirrorChange,
) -> Result<Vec<NamedResult<()>>, ApiError> {
    let command = MirrorCommand {
        link: link.name.clone(),
        link_id: link.id,
        change,
    };
    local::command(main, command).await
}

pub(super) fn rejected(what: &str, error: &ApiError) -> Problem {
    Problem::new(
        ProblemKind::Other,
        format!("This cluster has not stored {what}: {}.", reason(error)),
        "The link retries by itself. If the problem stays, run `ringlog cluster health`.",
    )
}

/// The error as a part of a sentence.
pub(super) fn reason(error: &ApiError) -> &str {
    let message = error.message.as_deref();
    message.map_or(error.code.name(), |message| message.trim_end_matches('.'))
}
