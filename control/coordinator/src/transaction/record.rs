//! Records of `__transaction_state`, as Kafka writes and reads them.
//!
//! ```text
//! key    int16 0, then the transactional id
//! value  int16 version, then the fields of `Transaction`     no value: a tombstone
//! ```
//! Version 1 has tagged fields. Like Kafka, we write it only for what version 0 cannot hold.

use bytes::Bytes;
use wire::shape::Kind;
use wire::{Plain, Reader, Value, WireError, Writer};

use super::state::{Partitions, Transaction, TransactionState, TransactionVersion};
use crate::codec::{self, RecordError, Versions};
use crate::coordinator::EncodedRecord;

const KEY: i16 = 0;
const VERSIONS: Versions = Versions {
    record: "TransactionLogValue",
    newest: 1,
    flexible_since: 1,
};

/// The transactional id of a key. `None`: a kind of key from a later version of Kafka.
pub(super) fn decode_key(key: &[u8]) -> Result<Option<String>, RecordError> {
    match codec::open(key)? {
        (KEY, mut key) => codec::read(&mut key, "transactional id", 0).map(Some),
        _ => Ok(None),
    }
}

/// The record of a transactional id. Without a transaction, it is a tombstone.
pub(super) fn encode(transactional_id: &str, transaction: Option<&Transaction>) -> EncodedRecord {
    EncodedRecord {
        key: codec::classic(KEY, |out| out.string(transactional_id)),
        value: transaction.map(Transaction::encode),
    }
}

impl Transaction {
    pub(super) fn decode(value: &[u8]) -> Result<Transaction, RecordError> {
        VERSIONS.decode::<Plain, _>(value)
    }

    fn encode(&self) -> Bytes {
        let version = Value::<Plain>::least_version(self);
        match self.state {
            TransactionState::Empty => VERSIONS.encode::<NotBegun, _>(self, version),
            _ => VERSIONS.encode::<Plain, _>(self, version),
        }
    }
}

/// The layout of a transaction in the state `Empty`, for which Kafka writes null in place of the partitions.
struct NotBegun;

wire::layouts! {
    impl<NotBegun> for Transaction {
        producer_id, producer_epoch, timeout_ms, state, partitions as NotBegun, last_update, start
    }
    tagged { 0 previous_producer_id, 1 next_producer_id, 2 version }
}

wire::convert! {
    impl NotBegun for Partitions as Option<Partitions> { read: Option::unwrap_or_default, write: |_| None }
    impl Plain for TransactionVersion as i16 {
        read: |level| if level >= 2 { TransactionVersion::V2 } else { TransactionVersion::V1 },
        write: |version| if *version == TransactionVersion::V2 { 2 } else { 0 },
    }
}

/// The layout of partitions in all other states. Null is read as none.
pub(super) struct NullAsEmpty;

impl Value<NullAsEmpty> for Partitions {
    const KIND: Kind = <Self as Value>::KIND;
    const IS_NULLABLE: bool = true;

    fn read(reader: &mut Reader<'_>, version: i16) -> Result<Self, WireError> {
        reader.value(version).map(Option::unwrap_or_default)
    }

    fn write(&self, out: &mut Writer, version: i16) {
        out.value(self, version);
    }
}

impl Value for TransactionState {
    const KIND: Kind = Kind::I8;

    fn read(reader: &mut Reader<'_>, _: i16) -> Result<Self, WireError> {
        let id = reader.i8()?;
        TransactionState::from_id(id).ok_or(WireError::Unknown {
            what: "status",
            value: id.into(),
        })
    }

    fn write(&self, out: &mut Writer, _: i16) {
        out.i8(self.id());
    }
}

#[cfg(test)]
mod tests {
    use types::{ProducerEpoch, ProducerId, Timestamp};

    use super::*;

    fn bytes(hex: &str) -> Vec<u8> {
        let digits = (0..hex.len()).step_by(2);
        digits
            .map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap())
            .collect()
    }

    /// Breaks in production: an adopted cluster forgets its transactions, or Kafka cannot read ours after a return. The
    /// bytes come from Kafka 4.4.0.
    #[test]
    fn records_are_kafkas() {
        assert_eq!(
            decode_key(&bytes("0000000474782d31")),
            Ok(Some("tx-1".to_owned()))
        );
        assert_eq!(decode_key(&bytes("0001000474782d31")), Ok(None));
        let ongoing = Transaction {
            producer_id: ProducerId(1000),
            producer_epoch: ProducerEpoch(3),
            previous_producer_id: ProducerId::NONE,
            next_producer_id: ProducerId::NONE,
            timeout_ms: 60_000,
            state: TransactionState::Ongoing,
            partitions: [("orders".to_owned(), [0, 2].into())].into(),
            last_update: Timestamp(7000),
            start: Timestamp(5000),
            version: TransactionVersion::V1,
        };
        let empty = Transaction {
            state: TransactionState::Empty,
            partitions: Partitions::new(),
            start: Timestamp::NONE,
            ..ongoing.clone()
        };
        for (hex, expected, is_written) in [
            (
                "000000000000000003e800030000ea60010000000100066f72646572730000000200000000000000020000000000001b58\
                 0000000000001388",
                &ongoing,
                true,
            ),
            (
                "000000000000000003e800030000ea6000ffffffff0000000000001b58ffffffffffffffff",
                &empty,
                true,
            ),
            (
                "000100000000000003e800030000ea600102076f7264657273030000000000000002000000000000001b58000000000000138800",
                &ongoing,
                false,
            ),
            (
                "000100000000000003e800030000ea6000000000000000001b58ffffffffffffffff00",
                &empty,
                false,
            ),
        ] {
            let value = bytes(hex);
            assert_eq!(Transaction::decode(&value).as_ref(), Ok(expected), "{hex}");
            if is_written {
                assert_eq!(expected.encode(), value, "{hex}");
            }
            for end in 0..value.len() - 1 {
                assert!(Transaction::decode(&value[..end]).is_err(), "{hex} cut at {end}");
            }
        }
        assert!(Transaction::decode(&bytes("0002")).is_err());
    }

    #[test]
    fn producers_of_the_second_protocol_survive_a_failover() {
        let transaction = Transaction {
            producer_id: ProducerId(7),
            producer_epoch: ProducerEpoch(i16::MAX),
            previous_producer_id: ProducerId(6),
            next_producer_id: ProducerId(8),
            timeout_ms: 1,
            state: TransactionState::PrepareCommit,
            partitions: [("orders".to_owned(), [1].into())].into(),
            last_update: Timestamp(2),
            start: Timestamp(1),
            version: TransactionVersion::V2,
        };
        assert_eq!(Transaction::decode(&transaction.encode()), Ok(transaction));
    }
}
