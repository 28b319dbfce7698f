//! Configuration: one table of properties, from which all views and documents are made.
//!
//! ```text
//! section/*      the rows: name, kind, default, bounds, scope, synonyms, unit, documentation
//!    |
//!  table         look a row up
//!    |
//! settings  ->  BrokerConfig        what the process was started with (file, --set, flags); never changes
//!    |
//!  view      ->  TopicConfig, GroupConfig, ElectionConfig, BrokerDynamic, ClientListeners    static settings under dynamic overrides, once per change
//!    |
//! describe, alter                   DescribeConfigs rows; checks of AlterConfigs and IncrementalAlterConfigs
//! markdown, help                    docs/reference/configuration.md and the command line's help
//! ```
//!
//! Names, units and defaults are Kafka's (4.4). A test compares them with the `ConfigDef`s of 4.3.1. Kafka
//! properties without a function here are accepted with a warning, or rejected if ignoring them would be
//! dangerous.

mod access_properties;
mod admin;
mod agreement;
mod alter;
mod authorization;
mod balance;
mod bitnami;
mod bounds;
mod broker;
mod broker_dynamic;
mod checklist;
mod client;
mod client_listeners;
mod console;
mod control_listener;
mod control_tls;
mod controller;
mod controller_state;
mod cordon;
mod delegation_tokens;
mod deletion;
mod describe;
mod election;
mod environment;
mod error;
mod formerly_ignored;
mod group;
mod help;
mod host_counts;
mod inter_broker;
mod iso_duration;
mod jaas;
mod kafka_image;
mod kerberos;
mod layers;
mod librdkafka;
mod listener;
mod markdown;
mod metrics_client;
mod metrics_subscription;
mod mirror;
mod mirror_config;
mod mirror_rules;
mod mirror_selection;
mod misspelling;
mod next_store;
mod oauthbearer;
mod properties;
mod property;
mod protection;
mod providers;
mod read;
mod registry;
mod remote_rules;
mod remote_store;
mod remote_topic;
mod remote_url;
mod replica_counts;
mod roles;
mod rules;
mod sasl;
mod scope;
mod section;
mod security;
mod settings;
mod store_url;
mod table;
mod text;
mod throttled;
mod tls;
mod topic;
mod url;
mod value;
mod view;
mod voters;
mod zookeeper;

pub use admin::{ADMIN_LISTENER, AdminSecurity};
pub use agreement::{SettingDifference, SettingValue, SettingsComparison, comparable_override};
pub use alter::{Change, Resource, Write};
pub use authorization::{Authorization, super_users};
pub use balance::{
    BALANCE_STATE_PREFIX, BalanceChange, BalanceGoal, BalanceMode, BalanceSettings, Decommission,
    DecommissionedDirectory, MoveMark, ReplicaPlace,
};
pub use broker::{
    BrokerConfig, ClusterTiming, CoreList, FetchLimits, FirstUser, GroupLimits, IoBackend, JournalLimits,
    LogUpkeep, Migration, OffsetsTopic, QuorumTiming, Replication, RequestLimits, StoreAccess, TopicDefaults,
};
pub use broker_dynamic::{AuditedEvents, BrokerDynamic, ListenerConnectionLimits};
pub use checklist::{Check, Finding};
pub use client::{
    CredentialSource, TokenIssuer, TokenSource, all_client_properties, client_properties, credential_source,
    has_client_secret, is_used_for_connections,
};
pub use client_listeners::{ClientListeners, changes_listeners};
pub use console::{ConsoleMode, ConsoleSettings};
pub use control_listener::ControlAdmission;
pub use control_tls::{ControlTls, TlsDemand};
pub use controller::{ControllerConfig, InternalTopicConfig};
pub use controller_state::{STORE_MOVED, STORE_STARTS, is_controller_state};
pub use cordon::{CORDONED_LOG_DIRS, adds_to_cordon};
pub use delegation_tokens::DelegationTokenSettings;
pub use deletion::{DELETE_PROTECTION, DeletionConfig};
pub use describe::{ConfigRow, ConfigSource, ConfigSynonym, Detail};
pub use election::ElectionConfig;
pub use environment::Environment;
pub use error::{ConfigError, ConfigErrorKind};
pub use group::{GroupConfig, OffsetReset};
pub use help::help;
pub use kafka_image::{VariableNames, mounted_properties};
pub use kerberos::KerberosSettings;
pub use layers::Overrides;
pub use listener::{Endpoint, Listener, ListenerError, host_and_port};
pub use markdown::markdown;
pub use metrics_client::MetricsClient;
pub use metrics_subscription::MetricsSubscription;
pub use mirror::{
    MIRROR, MIRROR_STATE_PREFIX, MirrorLink, MirrorPhase, MirrorStop, MirrorTopic, is_losing_lead, lead_over,
};
pub use mirror_config::{MIRROR_CONFIG_DIR, MirrorConfig};
pub use mirror_rules::{is_local_to_mirror, is_mirror_state};
pub use mirror_selection::MirrorSelection;
pub use next_store::PlannedMove;
pub use oauthbearer::{SignedTokenSettings, TokenSettings, UnsignedTokenSettings};
pub use properties::PropertiesError;
pub use property::{Applies, Importance, Owner, Property, Section, Unit, Update};
pub use protection::Protection;
pub use registry::{REGISTRY_LISTEN, REGISTRY_LISTENER, RegistryConfig};
pub use remote_rules::{DELETING_PREFIX, KEPT_PREFIX};
pub use remote_store::{REMOTE_READ_ONLY, REMOTE_URL, RemoteConfig, RemoteCredentials, RemoteStore};
pub use remote_topic::{REMOTE_STORAGE_ENABLE, RESTORED, RemoteTopic, Restored, asks_for_tiering};
pub use remote_url::{RemoteService, RemoteUrl, RemoteUrlError};
pub use replica_counts::{
    DEFAULT_REPLICATION_FACTOR, IN_SYNC_COUNT, MIN_INSYNC_REPLICAS, MinInsync, REPLICA_COUNT, WANTED_REPLICAS,
};
pub use roles::Roles;
pub use sasl::SaslSettings;
pub use scope::{Scope, find};
pub use security::{ListenerSecurity, SecurityProtocol};
pub use settings::suggestion;
pub use settings::{Origin, Problem, Settings, SettingsError, StartError, Warning};
pub use store_url::{StoreUrl, StoreUrlError};
pub use table::{rows, sections};
pub use text::{TextError, decode_text, decode_text_lossy, java_trim};
pub use throttled::ThrottledReplicas;
pub use tls::{ClientAuth, KeyStore, ListenerTls, Secret, TlsSettings, TrustStore};
pub use topic::{CleanupPolicy, Compression, Durability, SubjectStrategy, TimestampType, TopicConfig};
pub use url::{HttpUrl, Url, UrlError};
pub(crate) use value::EMPTY_ELEMENT;
pub use value::{Kind, Value};
pub use view::ConfigView;
pub use voters::DirectoryUse;
pub use zookeeper::{ZooKeeperSecurity, ZooKeeperTls};
