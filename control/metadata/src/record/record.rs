//! A metadata record of any kind, and its frame.
//!
//! ```text
//! frame version   unsigned varint, 1
//! api key         unsigned varint
//! record version  unsigned varint
//! message         fields of that key at that version, then tagged fields
//! ```

use bytes::BytesMut;
use wire::{Encoding, Reader, Value, WireError, Writer};

use super::{broker::*, cluster::*, security::*, topic::*};

const FRAME_VERSION: u32 = 1;

/// A record whose kind or version is unknown to this version. Its bytes are kept unchanged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OpaqueRecord {
    pub api_key: u16,
    pub version: u16,
    pub body: Box<[u8]>,
}

/// Declares structs as [`wire::structures!`] does. Each keeps the tagged fields of newer versions.
macro_rules! messages {
    ($( $(#[$meta:meta])* pub struct $name:ident $fields:tt $(tagged $tagged:tt)? )*) => {
        wire::structures! { $( $(#[$meta])* pub struct $name $fields $(tagged $tagged)? unknown unknown_tags )* }
    };
}
pub(super) use messages;

/// `writes` is the version in use and `highest` the newest readable one; both are 0 unless a row names them. A tagged
/// field that is newer than the version in use raises the written version if it is set.
macro_rules! records {
    ($( $key:literal $kind:ident($message:ident) $(writes $writes:literal highest $highest:literal)?, )*) => {
        /// A metadata record. The numbers are Kafka's api keys.
        #[derive(Clone, Debug, PartialEq)]
        pub enum Record {
            $( $kind($message), )*
            Opaque(OpaqueRecord),
        }

        $(
            impl From<$message> for Record {
                fn from(message: $message) -> Record {
                    Record::$kind(message)
                }
            }
        )*

        impl Record {
            pub fn api_key(&self) -> u16 {
                match self {
                    $( Record::$kind(_) => $key, )*
                    Record::Opaque(record) => record.api_key,
                }
            }

            /// Version at which the record is written.
            pub fn version(&self) -> u16 {
                match self {
                    $( Record::$kind(message) => message.least_version().cast_unsigned() $(.max($writes))?, )*
                    Record::Opaque(record) => record.version,
                }
            }

            /// Kafka's name of the kind, for messages.
            pub fn kind(&self) -> &'static str {
                match self {
                    $( Record::$kind(_) => stringify!($message), )*
                    Record::Opaque(_) => "unknown record",
                }
            }

            fn read_body(api_key: u16, version: u16, reader: &mut Reader<'_>) -> Result<Record, WireError> {
                match (api_key, version) {
                    $( ($key, 0 $(..=$highest)?) => reader.value(version.cast_signed()).map(Record::$kind), )*
                    _ => Ok(Record::Opaque(OpaqueRecord {
                        api_key,
                        version,
                        body: reader.take(reader.remaining())?.into(),
                    })),
                }
            }

            fn write_body(&self, writer: &mut Writer, version: u16) {
                match self {
                    $( Record::$kind(message) => writer.value(message, version.cast_signed()), )*
                    Record::Opaque(record) => writer.raw(&record.body),
                }
            }
        }
    };
}

records! {
    0 RegisterBroker(RegisterBrokerRecord) writes 3 highest 4,
    1 UnregisterBroker(UnregisterBrokerRecord),
    2 Topic(TopicRecord),
    3 Partition(PartitionRecord) writes 1 highest 2,
    4 Config(ConfigRecord),
    5 PartitionChange(PartitionChangeRecord) writes 1 highest 2,
    7 FenceBroker(FenceBrokerRecord),
    8 UnfenceBroker(UnfenceBrokerRecord),
    9 RemoveTopic(RemoveTopicRecord),
    10 DelegationToken(DelegationTokenRecord),
    11 UserScramCredential(UserScramCredentialRecord),
    12 FeatureLevel(FeatureLevelRecord),
    14 ClientQuota(ClientQuotaRecord),
    15 ProducerIds(ProducerIdsRecord),
    17 BrokerRegistrationChange(BrokerRegistrationChangeRecord) writes 2 highest 3,
    18 AccessControlEntry(AccessControlEntryRecord),
    19 RemoveAccessControlEntry(RemoveAccessControlEntryRecord),
    20 NoOp(NoOpRecord),
    21 ZkMigrationState(ZkMigrationStateRecord),
    22 RemoveUserScramCredential(RemoveUserScramCredentialRecord),
    23 BeginTransaction(BeginTransactionRecord),
    24 EndTransaction(EndTransactionRecord),
    25 AbortTransaction(AbortTransactionRecord),
    26 RemoveDelegationToken(RemoveDelegationTokenRecord),
    27 RegisterController(RegisterControllerRecord),
    28 ClearElr(ClearElrRecord),
    29 UnregisterController(UnregisterControllerRecord),
}

impl Record {
    /// Reads one framed record, which must fill `bytes` exactly.
    pub fn decode(bytes: &[u8]) -> Result<Record, WireError> {
        let mut reader = Reader::stored(bytes, Encoding::Flexible);
        let unknown = |what, value: u32| WireError::Unknown {
            what,
            value: value.into(),
        };
        let frame_version = reader.unsigned_varint()?;
        if frame_version != FRAME_VERSION {
            return Err(unknown("frame version", frame_version));
        }
        let api_key = reader.unsigned_varint()?;
        let api_key = u16::try_from(api_key).map_err(|_| unknown("api key", api_key))?;
        let version = reader.unsigned_varint()?;
        let version = u16::try_from(version).map_err(|_| unknown("record version", version))?;
        let record = Record::read_body(api_key, version, &mut reader)?;
        reader.finish()?;
        Ok(record)
    }

    /// The framed record: the value of a record in the metadata log.
    pub fn encode(&self) -> Vec<u8> {
        let version = self.version();
        let mut writer = Writer::stored(BytesMut::new(), Encoding::Flexible);
        writer.unsigned_varint(FRAME_VERSION);
        writer.unsigned_varint(self.api_key().into());
        writer.unsigned_varint(version.into());
        self.write_body(&mut writer, version);
        writer.into_inner().into()
    }
}

#[cfg(test)]
#[path = "golden_tests.rs"]
mod golden_tests;
