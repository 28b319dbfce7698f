//! The topic, broker or group that configs belong to.

use std::fmt;

/// A resource with configs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Resource {
    Topic(String),
    /// `None`: the default of all brokers.
    Broker(Option<i32>),
    /// The log levels of a broker.
    BrokerLogger(i32),
    Group(String),
}

impl Resource {
    /// Kafka's code of the resource type.
    pub fn type_code(&self) -> i8 {
        match self {
            Resource::Topic(_) => 2,
            Resource::Broker(_) => 4,
            Resource::BrokerLogger(_) => 8,
            Resource::Group(_) => 32,
        }
    }

    pub fn name(&self) -> String {
        match self {
            Resource::Topic(name) | Resource::Group(name) => name.clone(),
            Resource::Broker(Some(id)) | Resource::BrokerLogger(id) => id.to_string(),
            Resource::Broker(None) => String::new(),
        }
    }

    /// The broker that must get the request: only it knows its static configs and its log levels.
    pub fn broker(&self) -> Option<i32> {
        match self {
            Resource::Broker(id) => *id,
            Resource::BrokerLogger(id) => Some(*id),
            Resource::Topic(_) | Resource::Group(_) => None,
        }
    }
}

impl fmt::Display for Resource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Resource::Topic(name) => write!(f, "topic {name}"),
            Resource::Broker(Some(id)) => write!(f, "broker {id}"),
            Resource::Broker(None) => f.write_str("all brokers"),
            Resource::BrokerLogger(id) => write!(f, "loggers of broker {id}"),
            Resource::Group(name) => write!(f, "group {name}"),
        }
    }
}
