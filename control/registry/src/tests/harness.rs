//! A registry with its log in memory.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::{AllowAll, Authorizer, KnownId, Outcome, Record, Request, Route, Server, State};

#[derive(Default)]
pub struct Registry {
    pub state: State,
    pub log: Vec<Record>,
    /// As a host would keep them, from the changes that the replay reports.
    known_ids: Vec<KnownId>,
}

impl Registry {
    pub fn append(&mut self, record: Record) {
        if let Ok(changes) = self.state.replay(&record.key, record.value.as_deref()) {
            self.known_ids.extend(changes.added);
            for removed in changes.removed {
                let index = self.known_ids.iter().position(|known| *known == removed).unwrap();
                self.known_ids.swap_remove(index);
            }
        }
        self.log.push(record);
    }

    /// A record of another server. A null value is a tombstone.
    pub fn append_foreign(&mut self, key: &str, value: Value) {
        self.append(Record {
            key: key.into(),
            value: (!value.is_null()).then(|| value.to_string().into()),
        });
    }

    pub fn outcome(&mut self, authorizer: &dyn Authorizer, line: &str, body: &Value) -> Outcome {
        let (method, target) = line.split_once(' ').unwrap();
        let route = match Route::parse(&Request::new(method, target, body.to_string().as_bytes())) {
            Ok(route) => route,
            Err(response) => {
                return Outcome {
                    response,
                    records: Vec::new(),
                    change: None,
                    denial: None,
                    may_be_stale: false,
                };
            }
        };
        let outcome = self.state.answer(&route, authorizer, &Server::default());
        assert!(route.is_write() || outcome.records.is_empty());
        assert_eq!(outcome.change.is_some(), !outcome.records.is_empty());
        outcome
            .records
            .iter()
            .for_each(|record| self.append(record.clone()));
        outcome
    }

    /// The body of the answer, or only the code of an error.
    pub fn send_as(&mut self, authorizer: &dyn Authorizer, line: &str, body: &Value) -> Value {
        let response = self.outcome(authorizer, line, body).response;
        let body: Value = serde_json::from_slice(&response.body).unwrap_or_default();
        if response.status < 300 {
            body
        } else {
            body["error_code"].clone()
        }
    }

    pub fn send(&mut self, line: &str, body: &Value) -> Value {
        self.send_as(&AllowAll, line, body)
    }

    pub fn ask(&mut self, line: &str) -> Value {
        self.send(line, &Value::Null)
    }

    pub fn message(&mut self, line: &str, body: &Value) -> String {
        String::from_utf8(self.outcome(&AllowAll, line, body).response.body).unwrap()
    }

    /// The id, or the code of the error.
    pub fn register(&mut self, subject: &str, request: &Value) -> Value {
        let answer = self.send(&format!("POST /subjects/{subject}/versions"), request);
        answer.get("id").unwrap_or(&answer).clone()
    }

    pub fn set_level(&mut self, subject: &str, level: &str) {
        let request = json!({ "compatibility": level });
        assert_eq!(self.send(&format!("PUT /config/{subject}"), &request), request);
    }

    /// A broker that loads the log after compaction has kept the last value of each key, and no tombstone.
    pub fn compacted(&self) -> Registry {
        let last: BTreeMap<&[u8], usize> = self
            .log
            .iter()
            .enumerate()
            .map(|(at, record)| (&*record.key, at))
            .collect();
        let mut loaded = Registry::default();
        for (at, record) in self.log.iter().enumerate() {
            if last[&*record.key] == at && record.value.is_some() {
                loaded.append(record.clone());
            }
        }
        loaded
    }

    pub fn check(&mut self) {
        assert_eq!(
            self.compacted().view(),
            self.view(),
            "compaction has changed the registry"
        );
        let mut known: Vec<KnownId> = self.state.known_ids().collect();
        for ids in [&mut known, &mut self.known_ids] {
            ids.sort_by_key(|known| (known.id, known.guid, known.is_in_default_context));
        }
        assert_eq!(known, self.known_ids);
        assert_eq!(
            self.state.counts().subjects,
            self.ask("GET /subjects").as_array().unwrap().len()
        );
    }

    fn view(&mut self) -> Vec<Value> {
        let mut lines = [
            "/schemas?subjectPrefix=:*:&deleted=true",
            "/contexts",
            "/config",
            "/mode",
        ]
        .map(String::from)
        .to_vec();
        for subject in self
            .ask("GET /subjects?deleted=true")
            .as_array()
            .unwrap()
            .iter()
            .take(20)
        {
            lines.extend(
                ["config", "mode"].map(|setting| format!("/{setting}/{}", subject.as_str().unwrap())),
            );
        }
        lines
            .iter()
            .map(|target| self.ask(&format!("GET {target}")))
            .collect()
    }
}

/// The request for an Avro record with fields of type int that have no default.
pub fn record(name: &str, fields: &[&str]) -> Value {
    let fields: Vec<Value> = fields
        .iter()
        .map(|name| json!({ "name": name, "type": "int" }))
        .collect();
    json!({ "schema": json!({ "type": "record", "name": name, "fields": fields }).to_string() })
}

/// The request for an Avro record with a field of each named type. Each type is version 1 of the subject with its name.
pub fn referring(name: &str, types: &[&str]) -> Value {
    let fields: Vec<Value> = types
        .iter()
        .map(|name| json!({ "name": format!("of{name}"), "type": name }))
        .collect();
    let references: Vec<Value> = types
        .iter()
        .map(|name| json!({ "name": name, "subject": name, "version": 1 }))
        .collect();
    json!({ "schema": json!({ "type": "record", "name": name, "fields": fields }).to_string(), "references": references })
}

pub fn with(mut request: Value, members: Value) -> Value {
    request
        .as_object_mut()
        .unwrap()
        .extend(members.as_object().unwrap().clone());
    request
}

pub fn schema_key(subject: &str, version: i32) -> String {
    format!(r#"{{"keytype":"SCHEMA","subject":"{subject}","version":{version},"magic":1}}"#)
}
