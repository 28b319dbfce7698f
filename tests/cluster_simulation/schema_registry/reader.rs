//! Clients that read schemas by their ids.

use std::rc::Rc;

use super::history::{History, Registered};
use super::rest::{self, Answer};
use crate::access::{Access, pause};
use crate::invariants::{ID_READABLE, SCHEMA_KEPT};

/// Reads old ids on one broker, and the next one, which may not be committed yet. Runs until the process is killed.
pub async fn run(access: Rc<Access>, broker: usize, history: History) {
    loop {
        if let Some(registered) = history.any_acknowledged() {
            expect(&access, broker, &history, &registered).await;
        }
        read(&access, broker, &history, history.highest_id() + 1).await;
        pause().await;
    }
}

/// A broker that answers must know this id.
pub async fn expect(access: &Access, broker: usize, history: &History, registered: &Registered) {
    if let Some(Answer::NotFound) = read(access, broker, history, registered.id).await {
        history.missed(
            ID_READABLE,
            registered,
            &format!("broker {} answers 404", broker + 1),
        );
    }
}

/// After the faults, every broker must have each schema that nobody has deleted, under its subject and with its id.
pub async fn audit(access: Rc<Access>, broker: usize, history: History) {
    for registered in history.kept() {
        let target = format!("/subjects/{}?deleted=true", registered.subject);
        let body = rest::request_of(&registered.doc);
        let answer = loop {
            match rest::ask(&access, broker, "POST", &target, &body).await {
                Some(answer) => break answer,
                None => pause().await,
            }
        };
        if !matches!(&answer, Answer::Found(entry) if rest::id_of(entry) == registered.id) {
            let how = format!("in the end, broker {} answers {answer:?}", broker + 1);
            history.missed(SCHEMA_KEPT, &registered, &how);
        }
    }
}

async fn read(access: &Access, broker: usize, history: &History, id: i32) -> Option<Answer> {
    let answer = rest::ask(access, broker, "GET", &format!("/schemas/ids/{id}"), "").await?;
    if let Answer::Found(entry) = &answer {
        access.model.with(|state| state.figures.read += 1);
        history.seen(id, &rest::doc_of(entry));
    }
    Some(answer)
}
