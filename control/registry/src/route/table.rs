//! The table of paths and methods.

use std::borrow::Cow;

use percent_encoding::percent_decode_str;

use super::query::Query;
use super::{Deletion, IdPart, OnSetting, OnSubject, Operation, Options, body};
use crate::content::{Guid, LATEST};
use crate::error::{Code, Refusal};
use crate::http::Request;
use crate::limits::MAX_BODY_BYTES;
use crate::settings::Config;
use crate::subject::{self, DEFAULT_CONTEXT, Prefix};

/// The longest route has 7 segments with its context.
const MAX_SEGMENTS: usize = 8;

struct Parts<'a> {
    method: &'a str,
    /// From a path that begins with `/contexts/NAME/`.
    context: Option<String>,
    query: Query<'a>,
    body: &'a [u8],
}

pub(super) fn parse(request: &Request) -> Result<(Operation, Options), Refusal> {
    if request.body.len() > MAX_BODY_BYTES {
        return Err(Code::BodyTooLarge.because(format!("The body is longer than {MAX_BODY_BYTES} bytes")));
    }
    if matches!(request.method.as_str(), "POST" | "PUT") {
        request.check_content_type()?;
    }
    let (path, query) = request.target.split_once('?').unwrap_or((&request.target, ""));
    // A subject may contain an encoded slash, so the path is split before it is decoded.
    let segments = path
        .split('/')
        .filter(|segment| !segment.is_empty())
        .take(MAX_SEGMENTS);
    let segments: Result<Vec<Cow<'_, str>>, _> = segments
        .map(|text| percent_decode_str(text).decode_utf8())
        .collect();
    let segments = segments.map_err(|_| Code::BadRequest.because("Invalid path: it is not UTF-8"))?;
    let segments: Vec<&str> = segments.iter().map(|segment| &**segment).collect();
    let (context, path) = match segments.as_slice() {
        ["contexts", name, rest @ ..] if !rest.is_empty() => (Some(subject::parse_context(name)?), rest),
        all => (None, all),
    };
    let method = if request.method == "HEAD" {
        "GET"
    } else {
        &request.method
    };
    let parts = Parts {
        method,
        context,
        query: Query(query),
        body: &request.body,
    };
    Ok((parts.operation(path)?, parts.query.options()?))
}

impl Parts<'_> {
    fn operation(&self, path: &[&str]) -> Result<Operation, Refusal> {
        let on_subject = |name, operation| Ok(Operation::Subject(self.qualify(name), operation));
        let read = match path {
            [] if self.method == "POST" => return Ok(Operation::Root),
            [] => Operation::Root,
            ["v1", "metadata", "id"] => Operation::ClusterId,
            ["v1", "metadata", "version"] => Operation::ServerVersion,
            ["contexts"] => Operation::ListContexts,
            ["contexts", name] => {
                self.expect("DELETE")?;
                return Ok(Operation::DeleteContext(subject::parse_context(name)?));
            }
            ["schemas"] => Operation::ListSchemas {
                prefix: self.prefix(""),
                latest_only: self.query.flag("latestOnly"),
            },
            ["schemas", "types"] => Operation::Types,
            ["schemas", "ids", id, rest @ ..] => self.by_id(id, rest)?,
            ["schemas", "guids", text] => Operation::ByGuid(guid(text)?),
            ["schemas", "guids", text, "ids"] => Operation::IdsOfGuid(guid(text)?),
            ["subjects"] => {
                Operation::ListSubjects(self.prefix(if self.context.is_some() { "" } else { ":*:" }))
            }
            ["subjects", name, rest @ ..] => return on_subject(name, self.on_subject(rest)?),
            ["compatibility", "subjects", name, "versions", rest @ ..] if rest.len() <= 1 => {
                self.expect("POST")?;
                let version = rest.first().map(|text| version(text)).transpose()?;
                let (draft, verbose) = (body::draft(self.body)?, self.query.flag("verbose"));
                return on_subject(
                    name,
                    OnSubject::Check {
                        draft,
                        version,
                        verbose,
                    },
                );
            }
            [setting @ ("config" | "mode"), rest @ ..] if rest.len() <= 1 => {
                let scope = self.qualify(rest.first().unwrap_or(&""));
                return Ok(Operation::Setting(scope, self.on_setting(setting)?));
            }
            _ => return Err(no_route()),
        };
        self.expect("GET")?;
        Ok(read)
    }

    fn by_id(&self, id: &str, path: &[&str]) -> Result<Operation, Refusal> {
        let part = match path {
            [] => IdPart::Entry {
                with_max_id: self.query.flag("fetchMaxId"),
            },
            ["schema"] => IdPart::Text,
            ["subjects"] => IdPart::Subjects,
            ["versions"] => IdPart::Versions,
            _ => return Err(no_route()),
        };
        let id = id
            .parse()
            .map_err(|_| Code::NotFound.because("Invalid id: expected a number of 32 bits"))?;
        Ok(Operation::ById {
            id,
            subject: self.qualify(&self.query.text("subject").unwrap_or_default()),
            part,
        })
    }

    fn on_subject(&self, path: &[&str]) -> Result<OnSubject, Refusal> {
        let deletion = if self.query.flag("permanent") {
            Deletion::Permanent
        } else {
            Deletion::Soft
        };
        Ok(match (self.method, path) {
            ("POST", []) => OnSubject::LookUp(body::draft(self.body)?),
            ("DELETE", []) => OnSubject::Delete(deletion),
            ("GET", ["versions"]) => OnSubject::ListVersions,
            ("POST", ["versions"]) => OnSubject::Register(body::draft(self.body)?),
            ("GET", ["versions", text]) => OnSubject::Entry(version(text)?),
            ("DELETE", ["versions", text]) => OnSubject::DeleteVersion(version(text)?, deletion),
            ("GET", ["versions", text, "schema"]) => OnSubject::Text(version(text)?),
            ("GET", ["versions", text, "referencedby"]) => OnSubject::ReferencedBy(version(text)?),
            ("GET", ["metadata"]) => {
                let pairs = self.query.all("key").zip(self.query.all("value"));
                OnSubject::LatestWith(pairs.map(|(key, value)| (key.into(), value.into())).collect())
            }
            (
                _,
                [] | ["versions" | "metadata"] | ["versions", _] | ["versions", _, "schema" | "referencedby"],
            ) => {
                return Err(self.wrong_method());
            }
            _ => return Err(no_route()),
        })
    }

    fn on_setting(&self, setting: &str) -> Result<OnSetting, Refusal> {
        let inherited = self.query.flag("defaultToGlobal");
        Ok(match (self.method, setting) {
            ("GET", "config") => OnSetting::GetConfig { inherited },
            ("PUT", "config") => OnSetting::UpdateConfig(Config::parse_update(body::object(self.body)?)?),
            ("DELETE", "config") => OnSetting::DeleteConfig,
            ("GET", _) => OnSetting::GetMode { inherited },
            ("PUT", _) => OnSetting::UpdateMode {
                mode: body::mode(self.body)?,
                force: self.query.flag("force"),
            },
            ("DELETE", _) => OnSetting::DeleteMode,
            _ => return Err(self.wrong_method()),
        })
    }

    fn context(&self) -> &str {
        self.context.as_deref().unwrap_or(DEFAULT_CONTEXT)
    }

    fn qualify(&self, subject: &str) -> String {
        subject::qualify(self.context(), subject).into_owned()
    }

    fn prefix(&self, default: &str) -> Prefix {
        Prefix::parse(
            self.context(),
            self.query.text("subjectPrefix").as_deref().unwrap_or(default),
        )
    }

    fn expect(&self, method: &str) -> Result<(), Refusal> {
        if self.method == method {
            Ok(())
        } else {
            Err(self.wrong_method())
        }
    }

    fn wrong_method(&self) -> Refusal {
        Code::MethodNotAllowed.because(format!("This path does not take the method {}", self.method))
    }
}

fn version(text: &str) -> Result<i32, Refusal> {
    match text.trim().parse() {
        Ok(number @ (LATEST | 1..)) => Ok(number),
        _ if text.trim().eq_ignore_ascii_case("latest") => Ok(LATEST),
        _ => Err(Code::InvalidVersion.because(format!(
            "Invalid version '{text}': expected 1 to {}, or \"latest\"",
            i32::MAX
        ))),
    }
}

fn guid(text: &str) -> Result<Guid, Refusal> {
    let guid = uuid::Uuid::try_parse(text).map(uuid::Uuid::into_bytes);
    guid.map_err(|_| Code::SchemaNotFound.because("Schema not found: the guid is not a UUID"))
}

/// Serializers ask for routes that only Confluent's server has, and go on if the answer is 404.
fn no_route() -> Refusal {
    Code::NotFound.because("HTTP 404 Not Found")
}
