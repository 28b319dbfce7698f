//! Allowed values of properties. Errors have Kafka's words.

use std::fmt;

use super::broker::CoreList;
use super::listener::Endpoint;
use super::remote_topic::Restored;
use super::value::Value;
use crate::store_url::StoreUrl;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Bounds {
    /// Every value of the kind.
    Any,
    AtLeast(i64),
    /// A range that includes both ends.
    Between(i64, i64),
    /// A range, or one value outside it.
    BetweenOr(i64, i64, i64),
    /// A double; both ends are allowed.
    Ratio(f64, f64),
    OneOf(&'static [&'static str]),
    OneOfAnyCase(&'static [&'static str]),
    /// Each element of a list; the list may be empty.
    EachOf(&'static [&'static str]),
    /// `*`, or a list of `partition:broker`.
    ThrottledReplicas,
    BrokerIds,
    /// Start position of a share group.
    OffsetReset,
    /// `auto`, or core numbers and ranges such as `0,2-3`.
    Cores,
    /// `host:port`, or `none`.
    EndpointOrNone,
    StoreUrl,
    /// Where a restored topic continues.
    Restored,
}

/// A rejected value, as shown in the error, and the reason.
pub(super) type Outside = (String, String);

impl Bounds {
    pub(super) fn check(&self, name: &str, value: &Value) -> Result<(), Outside> {
        let refuse = |reason: String| Err((value.to_string(), reason));
        match (*self, value) {
            (Bounds::Any, _) => Ok(()),
            (Bounds::AtLeast(min), Value::Integer(v)) if *v < min => {
                refuse(format!("Value must be at least {min}"))
            }
            (Bounds::Between(min, _), Value::Integer(v)) if *v < min => {
                refuse(format!("Value must be at least {min}"))
            }
            (Bounds::Between(_, max), Value::Integer(v)) if *v > max => {
                refuse(format!("Value must be no more than {max}"))
            }
            (Bounds::BetweenOr(min, max, or), Value::Integer(v)) if !(min..=max).contains(v) && *v != or => {
                refuse(format!("Value must be between {min} and {max} or equal to {or}"))
            }
            (Bounds::Ratio(min, _), Value::Double(v)) if *v < min => {
                refuse(format!("Value must be at least {min}"))
            }
            (Bounds::Ratio(_, max), Value::Double(v)) if *v > max => {
                refuse(format!("Value must be no more than {max}"))
            }
            (Bounds::OneOf(names), Value::Text(v)) if !names.contains(&v.as_str()) => {
                refuse(format!("String must be one of: {}", names.join(", ")))
            }
            (Bounds::OneOfAnyCase(names), Value::Text(v))
                if !names.iter().any(|n| n.eq_ignore_ascii_case(v)) =>
            {
                refuse(format!(
                    "String must be one of (case insensitive): {}",
                    names.join(", ")
                ))
            }
            (Bounds::EachOf(names), Value::List(v)) => {
                match v.iter().find(|e| !names.contains(&e.as_str())) {
                    Some(element) => Err((
                        element.clone(),
                        format!("String must be one of: {}", names.join(", ")),
                    )),
                    None => Ok(()),
                }
            }
            (Bounds::BrokerIds, Value::List(v)) if !v.iter().all(|id| is_node_id(id)) => Err((
                format!("[{}]", v.join(", ")),
                format!("{name} must be a list of node ids"),
            )),
            (Bounds::ThrottledReplicas, Value::List(v)) if !throttled_replicas(v) => Err((
                format!("[{}]", v.join(", ")),
                format!(
                    "{name} must be the literal '*' or a list of replicas in the following format: \
                     [partitionId]:[brokerId],[partitionId]:[brokerId],..."
                ),
            )),
            (Bounds::OffsetReset, Value::Text(v)) if !offset_reset(v) => refuse(format!(
                "Invalid value `{v}` for configuration {name}. The value must be either 'earliest', 'latest' or of the \
                 format 'by_duration:<PnDTnHnMn.nS>'."
            )),
            (Bounds::Cores, Value::Text(v)) => CoreList::parse(v).map(drop).or_else(refuse),
            (Bounds::EndpointOrNone, Value::Text(v)) if v != "none" => Endpoint::parse(v)
                .map(drop)
                .or_else(|error| refuse(error.to_string())),
            (Bounds::StoreUrl, Value::Text(v)) if v.contains('@') && !v.starts_with("quorum:") => Err((
                "[hidden]".to_owned(),
                "the URL must not have a user or a password: ringlog.etcd.* and ringlog.zookeeper.* have them".to_owned(),
            )),
            (Bounds::StoreUrl, Value::Text(v)) => StoreUrl::parse(v)
                .map(drop)
                .or_else(|error| refuse(error.to_string())),
            (Bounds::Restored, Value::Text(v)) => Restored::parse(v).map(drop).or_else(refuse),
            _ => Ok(()),
        }
    }
}

/// The notation of Kafka's documentation, such as `[1,...,9] or -1`.
impl fmt::Display for Bounds {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Bounds::Any => Ok(()),
            Bounds::AtLeast(min) => write!(f, "[{min},...]"),
            Bounds::Between(min, max) => write!(f, "[{min},...,{max}]"),
            Bounds::BetweenOr(min, max, or) => write!(f, "[{min},...,{max}] or {or}"),
            Bounds::Ratio(min, max) => write!(f, "[{min},...,{max}]"),
            Bounds::OneOf(names) | Bounds::EachOf(names) => write!(f, "[{}]", names.join(", ")),
            Bounds::OneOfAnyCase(names) => write!(f, "(case insensitive) [{}]", names.join(", ")),
            Bounds::ThrottledReplicas => f.write_str("[partitionId]:[brokerId],[partitionId]:[brokerId],..."),
            Bounds::BrokerIds => f.write_str("node ids"),
            Bounds::OffsetReset => f.write_str("[latest, earliest, by_duration:PnDTnHnMn.nS]"),
            Bounds::Cores => f.write_str("auto or a list such as 0,2-3"),
            Bounds::EndpointOrNone => f.write_str("host:port or none"),
            Bounds::Restored => f.write_str("GENERATION,LEADER_EPOCH,PRODUCER_ID,PREFIX"),
            Bounds::StoreUrl => f.write_str(
                "embedded, etcd://HOST:PORT,..., zookeeper://HOST:PORT,...[/CHROOT] or quorum://ID@HOST:PORT,...",
            ),
        }
    }
}

fn throttled_replicas(elements: &[String]) -> bool {
    if let [only] = elements
        && only == "*"
    {
        return true;
    }
    let number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    elements.iter().all(|element| {
        element
            .split_once(':')
            .is_some_and(|(partition, broker)| number(partition) && number(broker))
    })
}

fn offset_reset(text: &str) -> bool {
    match text.split_once(':') {
        Some(("by_duration", duration)) => crate::iso_duration::parse_ms(duration).is_some(),
        Some(_) => false,
        None => text == "latest" || text == "earliest",
    }
}

fn is_node_id(text: &str) -> bool {
    text.parse().is_ok_and(|id: i32| id >= 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn throttled_replicas_are_pairs_of_numbers_or_a_star() {
        let list = |text: &str| match Value::parse(super::super::value::Kind::List, text) {
            Ok(Value::List(elements)) => elements,
            other => panic!("{other:?}"),
        };
        assert!(throttled_replicas(&list("")));
        assert!(throttled_replicas(&list("*")));
        assert!(throttled_replicas(&list("0:1,1:2")));
        assert!(!throttled_replicas(&list("0")));
        assert!(!throttled_replicas(&list("*,0:1")));
        assert!(!throttled_replicas(&list("a:1")));
    }
}
