//! Operations and resource types of access control.

use crate::ErrorCode;

macro_rules! codes {
    ($(#[$doc:meta])* $name:ident { $( $(#[$variant_doc:meta])* $variant:ident = $code:literal $text:literal, )* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        #[repr(i8)]
        pub enum $name { $( $(#[$variant_doc])* $variant = $code, )* }

        impl $name {
            pub const VALUES: &[$name] = &[$( $name::$variant ),*];

            /// `None` for numbers of filters, such as ANY, and for those of newer versions.
            pub const fn from_code(code: i8) -> Option<$name> {
                match code {
                    $( $code => Some($name::$variant), )*
                    _ => None,
                }
            }

            pub const fn code(self) -> i8 {
                self as i8
            }

            /// Kafka's name.
            pub const fn name(self) -> &'static str {
                match self {
                    $( $name::$variant => $text, )*
                }
            }
        }
    };
}

codes! {
    /// An operation that an access control entry allows or denies, by its number on the wire.
    AclOperation {
        /// Every operation. Only entries name it, requests never do.
        All = 2 "ALL",
        Read = 3 "READ",
        Write = 4 "WRITE",
        Create = 5 "CREATE",
        Delete = 6 "DELETE",
        Alter = 7 "ALTER",
        Describe = 8 "DESCRIBE",
        ClusterAction = 9 "CLUSTER_ACTION",
        DescribeConfigs = 10 "DESCRIBE_CONFIGS",
        AlterConfigs = 11 "ALTER_CONFIGS",
        IdempotentWrite = 12 "IDEMPOTENT_WRITE",
        CreateTokens = 13 "CREATE_TOKENS",
        DescribeTokens = 14 "DESCRIBE_TOKENS",
        TwoPhaseCommit = 15 "TWO_PHASE_COMMIT",
    }
}

codes! {
    /// The type of a resource that access control entries name, by its number on the wire.
    ResourceType {
        Topic = 2 "TOPIC",
        Group = 3 "GROUP",
        /// The only resource of this type is [`CLUSTER_NAME`].
        Cluster = 4 "CLUSTER",
        TransactionalId = 5 "TRANSACTIONAL_ID",
        DelegationToken = 6 "DELEGATION_TOKEN",
        User = 7 "USER",
    }
}

codes! {
    /// How an access control entry names resources, by its number on the wire.
    PatternType {
        /// The resource with this name, or all if the name is `*`.
        Literal = 3 "LITERAL",
        /// All resources whose names start like this.
        Prefixed = 4 "PREFIXED",
    }
}

codes! {
    /// Whether an access control entry allows or denies its operation, by its number on the wire.
    PermissionType {
        Deny = 2 "DENY",
        Allow = 3 "ALLOW",
    }
}

/// The name of the only resource of type Cluster.
pub const CLUSTER_NAME: &str = "kafka-cluster";

impl ResourceType {
    /// All operations that Kafka has on resources of this type.
    pub const fn operations(self) -> &'static [AclOperation] {
        use AclOperation::{
            Alter, AlterConfigs, ClusterAction, Create, CreateTokens, Delete, Describe, DescribeConfigs,
            DescribeTokens, IdempotentWrite, Read, TwoPhaseCommit, Write,
        };
        match self {
            ResourceType::Topic => &[
                Read,
                Write,
                Create,
                Delete,
                Alter,
                Describe,
                DescribeConfigs,
                AlterConfigs,
            ],
            ResourceType::Group => &[Read, Delete, Describe, DescribeConfigs, AlterConfigs],
            ResourceType::Cluster => &[
                Create,
                Alter,
                Describe,
                ClusterAction,
                DescribeConfigs,
                AlterConfigs,
                IdempotentWrite,
            ],
            ResourceType::TransactionalId => &[Describe, Write, TwoPhaseCommit],
            ResourceType::DelegationToken => &[Describe],
            ResourceType::User => &[CreateTokens, DescribeTokens],
        }
    }

    /// The error for a client that lacks a permission on a resource of this type.
    pub const fn denial(self) -> ErrorCode {
        match self {
            ResourceType::Topic => ErrorCode::TopicAuthorizationFailed,
            ResourceType::Group => ErrorCode::GroupAuthorizationFailed,
            ResourceType::Cluster => ErrorCode::ClusterAuthorizationFailed,
            ResourceType::TransactionalId => ErrorCode::TransactionalIdAuthorizationFailed,
            // Permissions on users are about their tokens.
            ResourceType::DelegationToken | ResourceType::User => {
                ErrorCode::DelegationTokenAuthorizationFailed
            }
        }
    }
}
