//! The results of handlers.

use std::fmt::Display;

use bytes::Bytes;
use futures_util::stream::LocalBoxStream;
use http::StatusCode;
use maud::{Html, html};
use serde_json::Value;

use crate::failure::Failure;
use crate::link::Link;

/// The notice after a change that the cluster had already.
pub const UNCHANGED: &str = "Nothing has changed: it was so already.";

pub type Outcome = Result<Reply, Failure>;

pub enum Reply {
    Page(Box<Page>),
    /// A change was made. The browser goes to the link, and shows the notice there with the command.
    Done {
        to: Link,
        notice: Notice,
        json: Value,
    },
    /// A file for the user's disk. An error aborts the connection, so that a part cannot pass for the whole.
    Download {
        name: String,
        content: Chunks,
    },
    /// Server-sent events.
    Events(Chunks),
}

/// The stream is polled only as fast as the browser reads, and dropped when the browser leaves.
pub type Chunks = LocalBoxStream<'static, Result<Bytes, Failure>>;

#[derive(Debug, Clone)]
pub struct Notice {
    pub text: String,
    pub command: String,
}

pub struct Page {
    /// That of a failure, if the page shows one inside its form.
    pub status: StatusCode,
    pub title: String,
    /// Beside the title: a state, or a few facts.
    pub summary: Html,
    /// The buttons at the top.
    pub actions: Html,
    /// Other views of the same object.
    pub tabs: Vec<(&'static str, Link)>,
    pub body: Html,
    /// The command that shows the same, and its JSON.
    pub command: String,
    pub json: Value,
    /// The browser loads the elements with `data-live` and an `id` again every few seconds.
    pub is_live: bool,
}

impl Page {
    pub fn new(title: impl Into<String>, command: impl Display, json: Value, body: Html) -> Page {
        Page {
            status: StatusCode::OK,
            title: title.into(),
            summary: html! {},
            actions: html! {},
            tabs: Vec::new(),
            body,
            command: command.to_string(),
            json,
            is_live: false,
        }
    }

    pub fn summary(self, summary: Html) -> Page {
        Page { summary, ..self }
    }

    pub fn actions(self, actions: Html) -> Page {
        Page { actions, ..self }
    }

    pub fn tabs(self, tabs: Vec<(&'static str, Link)>) -> Page {
        Page { tabs, ..self }
    }

    pub fn live(self) -> Page {
        Page {
            is_live: true,
            ..self
        }
    }
}

impl From<Page> for Reply {
    fn from(page: Page) -> Reply {
        Reply::Page(Box::new(page))
    }
}

impl Reply {
    pub fn done(to: Link, text: impl Into<String>, command: impl Display, json: Value) -> Reply {
        let notice = Notice {
            text: text.into(),
            command: command.to_string(),
        };
        Reply::Done { to, notice, json }
    }
}
