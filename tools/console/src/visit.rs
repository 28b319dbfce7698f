//! One request of a user whom the gate has admitted.

use std::rc::Rc;

use client::Cluster;
use operations::{Answer, Context, Operation};

use crate::failure::Failure;
use crate::fields::Fields;
use crate::link::Link;
use crate::memory::Memory;
use crate::reply::{Outcome, Page, Reply};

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
    /// `ringlog.cluster.name`, or the start of the cluster id.
    pub cluster_name: String,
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
    /// Runs an operation as this user. The user has confirmed it with the form.
    pub async fn run<O: Operation>(&self, operation: &O) -> Result<Answer<O::Output>, Failure> {
        Ok(operation.run(Context::unattended(&self.cluster)).await?)
    }

    /// The reply to a client that wants JSON, for a page whose HTML is made of other results.
    pub async fn json_of(&self, command: impl Operation) -> Outcome {
        let json = self.run(&command).await?.json;
        Ok(Page::new("", command, json, maud::html! {}).into())
    }

    /// Runs an operation whose result no page shows, and leads to a page with a notice.
    pub async fn change(&self, command: impl Operation, to: Link, notice: impl Into<String>) -> Outcome {
        let json = self.run(&command).await?.json;
        Ok(Reply::done(to, notice, command, json))
    }

    /// The address of this page.
    pub fn here(&self) -> Link {
        let fields = self.query.iter();
        fields.fold(Link::to(self.path), |link, (name, value)| link.and(name, value))
    }
}
