//! One request of a user whom the gate has admitted.

use std::rc::Rc;

use cli::Invocation;
use client::Cluster;
use serde_json::Value;

use crate::failure::Failure;
use crate::fields::Fields;
use crate::link::Link;
use crate::memory::Memory;
use crate::reply::{Outcome, Page};

/// The functions that the console offers to a user. The cluster's ACLs apply in addition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rights {
    pub may_read_records: bool,
    pub may_change: bool,
}

#[derive(Clone)]
pub struct Visit {
    /// The session's connections. All its requests share them, so a request that waits at the broker needs its own.
    pub cluster: Rc<Cluster>,
    /// `None`: the cluster has no authentication.
    pub user: Option<String>,
    pub rights: Rights,
    /// Whether this broker runs the schema registry.
    pub has_registry: bool,
    pub memory: Rc<Memory>,
    /// The path of the route.
    pub path: &'static str,
    pub query: Fields,
    /// The body of a POST.
    pub form: Fields,
    /// The client has asked for JSON, with `Accept` or with `json=1` in the query.
    pub wants_json: bool,
    /// The script loads an open page again, and takes only its live regions.
    pub is_refresh: bool,
}

impl Visit {
    /// Runs a command as this user, and returns its JSON.
    pub async fn run(&self, command: &Invocation) -> Result<Value, Failure> {
        Ok(command.run(&self.cluster).await?)
    }

    /// The reply to a client that wants JSON, for a page whose HTML is made of other results.
    pub async fn json_of(&self, command: Invocation) -> Outcome {
        let json = self.run(&command).await?;
        Ok(Page::new("", command, json, maud::html! {}).into())
    }

    /// The address of this page.
    pub fn here(&self) -> Link {
        let fields = self.query.iter();
        fields.fold(Link::to(self.path), |link, (name, value)| link.and(name, value))
    }
}
