//! Reduces an error of `object_store` to a [`BucketError`].
//!
//! The library's texts quote the URL and the store's answer. Both may contain keys and signatures. So a message takes only the HTTP
//! status, the store's error code, or the innermost cause of a failed connection.

use std::error::Error as StdError;
use std::iter::successors;

use object_store::Error;
use object_store::client::{HttpError, HttpErrorKind};

use crate::bucket::BucketError;
use crate::bucket::long_names::name_too_long;

const CODE_BYTES_MAX: usize = 64;

/// For a request that names an object which may be missing.
pub(super) fn of_read(error: Error) -> BucketError {
    let text = error.to_string();
    let answer = Answer::within(&text);
    if let Some(known) = answer.by_code() {
        return known;
    }
    match &error {
        Error::NotFound { .. } => BucketError::NotFound,
        Error::AlreadyExists { .. } | Error::Precondition { .. } if answer.is_lost_race() => {
            BucketError::ConditionFailed
        }
        _ => answer
            .by_status()
            .unwrap_or_else(|| without_status(&error, &text)),
    }
}

/// A write finds nothing if the store has discarded its multipart upload.
pub(super) fn of_write(error: Error) -> BucketError {
    match of_read(error) {
        BucketError::NotFound => {
            BucketError::Unavailable("the store knows no such upload or bucket".to_owned())
        }
        other => other,
    }
}

/// A missing folder is empty, so only the bucket can be missing.
pub(super) fn of_listing(error: Error) -> BucketError {
    match of_read(error) {
        BucketError::NotFound => BucketError::NoBucket,
        other => other,
    }
}

pub(super) fn is_past_the_end(error: &Error) -> bool {
    Answer::within(&error.to_string()).status == Some(416)
}

/// The innermost cause, such as "Connection refused" or "invalid peer certificate: UnknownIssuer".
pub(super) fn root_cause(error: &dyn StdError) -> String {
    let cause = causes(error).last().map(ToString::to_string).unwrap_or_default();
    if cause.contains("://") {
        return "the connection failed".to_owned();
    }
    cause
}

pub(super) fn causes(error: &dyn StdError) -> impl Iterator<Item = &(dyn StdError + 'static)> {
    successors(error.source(), |cause| (*cause).source())
}

fn without_status(error: &Error, text: &str) -> BucketError {
    let invalid = |reason: &str| BucketError::Invalid(reason.to_owned());
    match causes(error).find_map(|cause| cause.downcast_ref::<HttpError>()) {
        Some(http) if http.kind() == HttpErrorKind::Timeout => {
            BucketError::Unavailable("no answer in time".to_owned())
        }
        Some(_) => {
            let mut cause = root_cause(error);
            if ["UnknownIssuer", "CaUsedAsEndEntity"]
                .iter()
                .any(|name| cause.contains(name))
            {
                cause.push_str(". Name the store's certificate authority, or its self-signed certificate, in SSL_CERT_FILE");
            }
            BucketError::Unavailable(cause)
        }
        None if text.contains("redirect without LOCATION") => {
            invalid("the bucket is in another region: check ringlog.remote.region")
        }
        None if text.contains("non-partial response") => invalid("the store ignores the range of a read"),
        None if text.contains("ETag") => BucketError::Unavailable("its answer has no ETag".to_owned()),
        None => {
            BucketError::Unavailable("its answer is invalid, or the credentials cannot be renewed".to_owned())
        }
    }
}

/// The parts of a store's answer that are safe to show. The library offers them only as text.
struct Answer<'a> {
    status: Option<u16>,
    code: Option<&'a str>,
}

impl<'a> Answer<'a> {
    fn within(text: &'a str) -> Answer<'a> {
        let between = |start: &str, end: char| Some(text.split_once(start)?.1.split_once(end)?.0);
        let is_name = |code: &&str| {
            code.len() <= CODE_BYTES_MAX && code.bytes().all(|byte| byte.is_ascii_alphanumeric())
        };
        Answer {
            status: between("status code: ", ' ').and_then(|status| status.parse().ok()),
            // The second form is that of one key in a bulk deletion.
            code: between("<Code>", '<')
                .or_else(|| between("(code: ", ')'))
                .filter(is_name),
        }
    }

    /// The library takes each 409 for an object that exists. Azure also sends it for many states of a blob or a container.
    fn is_lost_race(&self) -> bool {
        let names_condition = |code: &str| code.contains("Exists") || code.contains("ondition");
        self.status != Some(409) || self.code.is_none_or(names_condition)
    }

    fn by_code(&self) -> Option<BucketError> {
        let code = self.code?;
        let denied = |reason| BucketError::Denied(format!("{reason} ({code})"));
        Some(match code {
            "NoSuchBucket" | "ContainerNotFound" | "ContainerBeingDeleted" => BucketError::NoBucket,
            "XMinioInvalidObjectName" | "KeyTooLongError" => name_too_long(),
            "BlobImmutableDueToPolicy" | "BlobImmutableDueToLegalHold" => denied("the object is immutable"),
            "BlobArchived" | "BlobBeingRehydrated" => denied("the object is archived"),
            "LeaseIdMissing" => denied("another program has a lease on the object"),
            "SignatureDoesNotMatch" => denied("the secret key is wrong"),
            "InvalidAccessKeyId" => denied("the access key is unknown"),
            "ExpiredToken" | "ExpiredTokenException" | "TokenRefreshRequired" => {
                denied("the credentials have expired")
            }
            "InvalidToken" | "InvalidIdentityToken" | "AuthenticationFailed" => {
                denied("the credentials are invalid")
            }
            "RequestTimeTooSkewed" => denied("the clock of this machine is wrong"),
            "AuthorizationHeaderMalformed" => denied("ringlog.remote.region is not the bucket's region"),
            "AccessDenied" | "AuthorizationPermissionMismatch" => denied("a permission is missing"),
            // S3 asks for a repetition. After a conflict, no object need exist.
            "ConditionalRequestConflict" | "OperationAborted" | "RequestTimeout" => {
                BucketError::Unavailable(code.to_owned())
            }
            _ => return None,
        })
    }

    fn by_status(&self) -> Option<BucketError> {
        let Some(status) = self.status else {
            return self.code.map(|code| BucketError::Unavailable(code.to_owned()));
        };
        let told = match self.code {
            Some(code) => format!("HTTP status {status} ({code})"),
            None => format!("HTTP status {status}"),
        };
        Some(match status {
            401 | 403 => BucketError::Denied(told),
            408 | 409 | 429 | 500 | 502.. => BucketError::Unavailable(told),
            _ => BucketError::Invalid(told),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answered(status: &str, code: &str) -> Box<dyn StdError + Send + Sync> {
        format!(
            "Error performing PUT https://host/key?sig=SECRET in 1ms - Server returned non-2xx status code: {status}: \
             <Error><Code>{code}</Code><AWSAccessKeyId>SECRET</AWSAccessKeyId></Error>"
        )
        .into()
    }

    fn generic(status: &str, code: &str) -> BucketError {
        let source = answered(status, code);
        of_write(Error::Generic { store: "S3", source })
    }

    /// Breaks in production: a key or a signed URL is in the broker's log.
    #[test]
    fn messages_quote_only_status_and_code() {
        let unavailable = BucketError::Unavailable("HTTP status 503 (SlowDown)".to_owned());
        assert_eq!(generic("503 Service Unavailable", "SlowDown"), unavailable);
        let expired = BucketError::Denied("the credentials have expired (ExpiredToken)".to_owned());
        assert_eq!(generic("400 Bad Request", "ExpiredToken"), expired);
        let denied = BucketError::Denied("HTTP status 403".to_owned());
        assert_eq!(generic("403 Forbidden", "key=SECRET"), denied);
    }

    /// Breaks in production: a leader looks for another writer, and nobody learns that a policy forbids the write.
    #[test]
    fn not_every_conflict_is_a_lost_race() {
        let conflict = |code| {
            let source = answered("409 Conflict", code);
            of_write(Error::AlreadyExists {
                path: String::new(),
                source,
            })
        };
        assert_eq!(conflict("BlobAlreadyExists"), BucketError::ConditionFailed);
        assert_eq!(conflict("ContainerBeingDeleted"), BucketError::NoBucket);
        assert!(matches!(
            conflict("BlobImmutableDueToPolicy"),
            BucketError::Denied(_)
        ));
        let other = BucketError::Unavailable("HTTP status 409 (PendingCopyOperation)".to_owned());
        assert_eq!(conflict("PendingCopyOperation"), other);
    }

    /// Breaks in production: a leader takes a wrong bucket for an empty one.
    #[test]
    fn a_missing_bucket_is_no_missing_object() {
        let missing = |code| {
            let source = answered("404 Not Found", code);
            of_read(Error::NotFound {
                path: String::new(),
                source,
            })
        };
        assert_eq!(missing("NoSuchKey"), BucketError::NotFound);
        assert_eq!(missing("NoSuchBucket"), BucketError::NoBucket);
        assert_eq!(missing("ContainerNotFound"), BucketError::NoBucket);
    }
}
