//! Requests of the registry's REST API, and its refusals.

use client::{Cluster, retry};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::entry::{items, text};
use crate::Error;

/// The schema registry of a cluster. Requests use the Kafka connection, and so its principal.
#[derive(Clone, Copy)]
pub struct Registry<'a>(pub &'a Cluster);

/// An answer with a status of 400 or more.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct RegistryError {
    pub status: u16,
    /// Confluent's `error_code`.
    code: u64,
    message: String,
}

impl Registry<'_> {
    /// Fails if the cluster has no registry.
    pub async fn require(self) -> Result<(), Error> {
        retry(self.0.timeout(), async || self.0.registry("GET", "/", &[]).await).await?;
        Ok(())
    }

    /// The names of the subjects that begin with `prefix`.
    pub async fn subjects(self, prefix: &str) -> Result<Vec<String>, Error> {
        let names = self
            .get(&format!("/subjects?subjectPrefix={}", escaped(prefix)))
            .await?;
        Ok(items(&names).iter().map(|name| text(name).to_owned()).collect())
    }

    pub(super) async fn get(self, target: &str) -> Result<Value, Error> {
        let (status, body) = retry(self.0.timeout(), async || {
            self.0.registry("GET", target, &[]).await
        })
        .await?;
        read(status, &body)
    }

    /// Sends the request once: a second deletion would fail, although the first has succeeded.
    pub(super) async fn send(self, method: &str, target: &str, body: Option<&Value>) -> Result<Value, Error> {
        let body = body.map(Value::to_string).unwrap_or_default();
        let (status, body) = self.0.registry(method, target, body.as_bytes()).await?;
        read(status, &body)
    }
}

fn read(status: u16, body: &[u8]) -> Result<Value, Error> {
    let answer = serde_json::from_slice::<Value>(body);
    if status < 400 {
        return answer.map_err(|error| Error::Schema(format!("the registry's answer is not JSON: {error}")));
    }
    let answer = answer.unwrap_or_default();
    let message = answer["message"].as_str().map(str::to_owned);
    Err(Error::Registry(RegistryError {
        status,
        code: answer["error_code"].as_u64().unwrap_or(0),
        message: message.unwrap_or_else(|| format!("the schema registry answered with status {status}")),
    }))
}

/// A name as one segment of a path, or as a value in a query.
pub fn escaped(name: &str) -> String {
    utf8_percent_encode(name, NON_ALPHANUMERIC).to_string()
}

/// `None` if the registry does not have what the request names, or has soft-deleted it.
pub fn unless_missing(answer: Result<Value, Error>) -> Result<Option<Value>, Error> {
    match answer {
        Err(Error::Registry(error)) if error.status == 404 => Ok(None),
        answer => answer.map(Some),
    }
}

impl RegistryError {
    /// The code in the errors of `--json`. Scripts rely on it.
    pub(crate) fn name(&self) -> &'static str {
        match (self.status, self.code) {
            (401 | 403, _) => "SCHEMA_AUTHORIZATION_FAILED",
            (_, 40401 | 40404) => "SUBJECT_NOT_FOUND",
            (_, 40402 | 40406) => "VERSION_NOT_FOUND",
            (_, 40403) => "SCHEMA_NOT_FOUND",
            (409, _) => "INCOMPATIBLE_SCHEMA",
            (_, 42201) => "INVALID_SCHEMA",
            (_, 42206) => "SCHEMA_REFERENCED",
            (429 | 500.., _) => "REGISTRY_UNAVAILABLE",
            _ => "REGISTRY_REFUSED",
        }
    }
}
