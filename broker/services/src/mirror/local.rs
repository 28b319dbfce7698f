//! This cluster, as the mirror's tasks on the main thread reach it.

use std::rc::Rc;

use config::MirrorLink;
use metadata::controller::{ApiError, MirrorChange, MirrorCommand, NamedResult, Request, Response};
use shard::Router;

use crate::local::other_response;
pub use crate::local::{connect, control, image};

/// Notes in one command. A guess, far below the controller's limit.
const NOTES_PER_COMMAND: usize = 500;

/// `None` removes a note. After a failure, the first ones may be stored.
pub async fn set_notes(
    main: &Rc<Router>,
    link: &MirrorLink,
    notes: &[(String, Option<String>)],
) -> Result<(), ApiError> {
    for notes in notes.chunks(NOTES_PER_COMMAND) {
        command(main, link, MirrorChange::SetNotes(notes.to_vec())).await?;
    }
    Ok(())
}

/// Resolves when all shards of this broker have the change.
pub async fn command(
    main: &Rc<Router>,
    link: &MirrorLink,
    change: MirrorChange,
) -> Result<Vec<NamedResult<()>>, ApiError> {
    let command = MirrorCommand {
        link: link.name.clone(),
        link_id: link.id,
        change,
    };
    match control(main, Request::Mirror(command)).await? {
        Response::Mirror(results) => Ok(results),
        _ => Err(other_response()),
    }
}
