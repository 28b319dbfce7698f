//! Which topics of the source become mirrors, and which configs they get. No rule here deletes a topic.

mod backoff;
mod configs;
mod empty;
mod verdict;

pub use backoff::AdoptionBackoff;
pub use configs::{
    COMPACTION_CONFIGS, ConfigRules, MirrorConfigs, SourceConfig, Target, compacts_as_much, differing_configs,
};
pub use empty::{TopicContent, judge_empty};
pub use verdict::{
    NameConflict, TopicFacts, Verdict, judge, judge_taken, name_collides, replication_factors, source_deleted,
};

/// The topic of the schema registry.
pub const SCHEMAS: &str = "_schemas";
