//! The flags that `mirror check` and `mirror create` share.

use clap::Args;
use operations::Parsed;
use operations::addresses::Addresses;
use operations::mirror::{parse_config_name, parse_source, parse_throttle};

use crate::request::request;

#[derive(Debug, Args)]
pub struct Source {
    /// Brokers of the other cluster, as this cluster's brokers reach them, separated by commas. The default port is 9092.
    #[arg(long = "source", value_name = "HOST:PORT", value_parser = Parsed::by(parse_source))]
    addresses: Parsed<Addresses>,
    /// Client properties for TLS and authentication at the source: the name of a file that each broker has in its directory
    /// ringlog.mirror.config.dir.
    #[arg(long = "source-config", value_name = "FILE_NAME", value_parser = parse_config_name)]
    config_file: Option<String>,
    /// Only topics whose whole name matches one of these regular expressions, separated by commas; can be repeated. By default, all topics.
    #[arg(long = "topic", value_name = "PATTERN")]
    topics: Vec<String>,
    /// Leave out topics whose whole name matches one of these regular expressions, separated by commas; can be repeated.
    #[arg(long = "exclude", value_name = "PATTERN")]
    excluded_topics: Vec<String>,
    /// Limit for the copy on each broker, in bytes per second (also 50MB or 1GiB).
    #[arg(long, value_name = "RATE", value_parser = Parsed::by(parse_throttle))]
    throttle: Option<Parsed<u64>>,
    /// The way back: local topics that the source has mirrored and promoted become its mirrors, and keep their records.
    #[arg(long)]
    failback: bool,
    /// Copy the records without their ACLs. Required if the source has an authorizer and this cluster has none, or if the link cannot
    /// list the ACLs.
    #[arg(long)]
    no_acls: bool,
}

request!(Source => mirror::Source { addresses, config_file, topics, excluded_topics, throttle, failback, no_acls });
