//! The claims of a token.

use std::time::Duration;

use serde_json::{Map, Value};

use super::error::TokenError;

#[derive(Clone, Debug)]
pub struct Claims(Map<String, Value>);

impl Claims {
    pub(super) fn new(members: Map<String, Value>) -> Claims {
        Claims(members)
    }

    fn value(&self, name: &str) -> Option<&Value> {
        self.0.get(name).filter(|value| !value.is_null())
    }

    pub(super) fn text(&self, name: &str) -> Result<Option<&str>, TokenError> {
        match self.value(name) {
            None => Ok(None),
            Some(Value::String(text)) => Ok(Some(text)),
            Some(_) => Err(TokenError::Invalid(name.to_owned())),
        }
    }

    /// A text, or a list of texts.
    pub(super) fn texts(&self, name: &str) -> Result<Option<Vec<&str>>, TokenError> {
        let Some(Value::Array(elements)) = self.value(name) else {
            return Ok(self.text(name)?.map(|text| vec![text]));
        };
        let texts = elements.iter().map(Value::as_str).collect::<Option<Vec<_>>>();
        texts
            .map(Some)
            .ok_or_else(|| TokenError::Invalid(name.to_owned()))
    }

    /// A time in ms since 1970. Tokens have seconds, perhaps with a fraction.
    pub(super) fn time_ms(&self, name: &str) -> Result<Option<i64>, TokenError> {
        let Some(value) = self.value(name) else {
            return Ok(None);
        };
        let is_time = |seconds: &f64| (0.0..(i64::MAX / 1000) as f64).contains(seconds);
        let seconds = value.as_f64().filter(is_time);
        let seconds = seconds.ok_or_else(|| TokenError::Invalid(name.to_owned()))?;
        Ok(Some((seconds * 1000.0).round() as i64))
    }

    /// The time `exp`, if the token is still valid then.
    pub(super) fn expiry_ms(&self, now_ms: i64, clock_skew: Duration) -> Result<i64, TokenError> {
        let expires_ms = self
            .time_ms("exp")?
            .ok_or_else(|| TokenError::Missing("exp".to_owned()))?;
        match now_ms.saturating_sub(in_ms(clock_skew)) >= expires_ms {
            true => Err(TokenError::Expired {
                seconds: (now_ms - expires_ms) / 1000,
            }),
            false => Ok(expires_ms),
        }
    }
}

/// How long a session lasts whose token expires then. A token that is only accepted because clocks differ lasts as long
/// as it is accepted: a session that has already ended would be of no use.
pub(super) fn lifetime(expires_ms: i64, now_ms: i64, clock_skew: Duration) -> Duration {
    let rest_ms = match expires_ms.saturating_sub(now_ms) {
        rest_ms if rest_ms > 0 => rest_ms,
        rest_ms => rest_ms.saturating_add(in_ms(clock_skew)),
    };
    Duration::from_millis(u64::try_from(rest_ms).unwrap_or(0).max(1))
}

pub(super) fn in_ms(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}
