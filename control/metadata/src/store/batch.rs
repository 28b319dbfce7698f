//! Metadata records in record batches: the form in the log, in snapshots and for Kafka's dump tool.

use engine::batch::{Batch, BatchBuilder, ControlRecordType};
use types::{BrokerId, ControllerEpoch, LeaderEpoch, Offset, Timestamp};

use super::error::{AppendError, DecodeBatchError};
use super::kraft;
use super::plan::BATCH_BYTES_MAX;
use crate::record::{DecodeError, Record};
use wire::{Encoding, Reader, Writer};

/// ringlog writes nothing compressed or this large; Kafka's controllers write up to 8 MiB.
const DECOMPRESSED_BYTES_MAX: usize = 32 << 20;
const DIRECTORY_ID_BYTES: usize = 16;

/// One batch of the metadata log. Control records have offsets, too.
#[derive(Clone, Debug, PartialEq)]
pub struct LogBatch {
    pub base_offset: Offset,
    pub last_offset: Offset,
    pub epoch: ControllerEpoch,
    pub timestamp: Timestamp,
    /// Empty for a batch of control records.
    pub records: Vec<Record>,
    /// A sentence for each control record, for people.
    pub control_sentences: Vec<String>,
}

/// A batch of records whose leader epoch is the controller's.
pub(super) fn encode(
    base_offset: Offset,
    epoch: ControllerEpoch,
    timestamp: Timestamp,
    records: &[Record],
) -> Result<Vec<u8>, AppendError> {
    let mut batch = BatchBuilder::new(base_offset).leader_epoch(LeaderEpoch(epoch.0));
    for record in records {
        batch.append(timestamp, None, Some(&record.encode()));
    }
    build(batch)
}

/// A batch of control records.
pub(super) fn encode_control(
    base_offset: Offset,
    epoch: ControllerEpoch,
    timestamp: Timestamp,
    controls: &[Control],
) -> Result<Vec<u8>, AppendError> {
    let mut batch = BatchBuilder::new(base_offset)
        .leader_epoch(LeaderEpoch(epoch.0))
        .control();
    for control in controls {
        let (kind, value) = control.encode();
        batch.append(timestamp, Some(&kind.key()), Some(&value));
    }
    build(batch)
}

fn build(batch: BatchBuilder) -> Result<Vec<u8>, AppendError> {
    let bytes = batch.size_bytes();
    if batch.is_empty() {
        return Err(AppendError::Empty);
    }
    let too_large = AppendError::TooLarge {
        bytes,
        max: BATCH_BYTES_MAX,
    };
    if bytes > BATCH_BYTES_MAX {
        return Err(too_large);
    }
    batch.build().map(Into::into).map_err(|_| too_large)
}

/// The control records of the metadata log and its snapshots. A batch with an unknown type is rejected, not
/// skipped: it could determine who may lead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Control {
    /// A controller begins its epoch: the first batch with a new leader epoch, as Kafka's leaders write it.
    LeaderChange {
        leader: BrokerId,
        /// The voters of that epoch, including the leader.
        voters: Vec<BrokerId>,
    },
    SnapshotHeader {
        last_contained_timestamp: Timestamp,
    },
    SnapshotFooter,
    /// KRaftVersionRecord and VotersRecord (KIP-853), unchanged: a Kafka that uses the directory again needs
    /// them.
    KraftVersion(Box<[u8]>),
    KraftVoters(Box<[u8]>),
}

impl Control {
    fn encode(&self) -> (ControlRecordType, Vec<u8>) {
        // Version 0 of each message, without tagged fields: `version i16`, fields, `tags varint`.
        let mut writer = Writer::stored(Vec::new(), Encoding::Flexible);
        writer.i16(0);
        let kind = match self {
            Control::LeaderChange { leader, voters } => {
                writer.i32(leader.0);
                // the voters, and those that voted for the leader
                for list in [voters.as_slice(), &[*leader]] {
                    writer.array_of(list, |writer, voter| {
                        writer.i32(voter.0);
                        writer.end_struct();
                    });
                }
                ControlRecordType::LeaderChange
            }
            Control::SnapshotHeader {
                last_contained_timestamp,
            } => {
                writer.i64(last_contained_timestamp.0);
                ControlRecordType::SnapshotHeader
            }
            Control::SnapshotFooter => ControlRecordType::SnapshotFooter,
            Control::KraftVersion(value) => return (ControlRecordType::KraftVersion, value.to_vec()),
            Control::KraftVoters(value) => return (ControlRecordType::KraftVoters, value.to_vec()),
        };
        writer.end_struct();
        (kind, writer.into_inner())
    }

    fn decode(offset: Offset, key: &[u8], value: &[u8]) -> Result<Self, DecodeBatchError> {
        let control = |what| DecodeBatchError::Control { offset, what };
        let mut reader = Reader::stored(value, Encoding::Flexible);
        match ControlRecordType::parse(key)? {
            ControlRecordType::LeaderChange => Control::decode_leader_change(&mut reader).map_err(control),
            ControlRecordType::SnapshotHeader => {
                reader.i16().map_err(control)?;
                Ok(Control::SnapshotHeader {
                    last_contained_timestamp: reader.value(0).map_err(control)?,
                })
            }
            ControlRecordType::SnapshotFooter => Ok(Control::SnapshotFooter),
            ControlRecordType::KraftVersion => Ok(Control::KraftVersion(value.into())),
            ControlRecordType::KraftVoters => Ok(Control::KraftVoters(value.into())),
            kind @ (ControlRecordType::Abort | ControlRecordType::Commit | ControlRecordType::Unknown(_)) => {
                Err(DecodeBatchError::UnknownControl {
                    offset,
                    kind: kind.id(),
                })
            }
        }
    }

    pub(super) fn sentence(&self) -> String {
        match self {
            Control::LeaderChange { leader, .. } => format!("broker {leader} is elected as the controller"),
            Control::KraftVoters(value) => match kraft::decode_voters(value) {
                Ok(voters) => format!("the voters are {voters}"),
                Err(_) => "the voters change".to_owned(),
            },
            Control::KraftVersion(_) => "the log keeps the list of voters".to_owned(),
            Control::SnapshotHeader { .. } => "a snapshot begins".to_owned(),
            Control::SnapshotFooter => "a snapshot ends".to_owned(),
        }
    }

    fn decode_leader_change(reader: &mut Reader<'_>) -> Result<Control, DecodeError> {
        let version = reader.i16()?;
        let leader = reader.value(version)?;
        let voters = reader.array_of(5, |reader| {
            let voter = reader.value(version)?;
            if version >= 1 {
                reader.take(DIRECTORY_ID_BYTES)?;
            }
            reader.end_struct().map(|()| voter)
        })?;
        Ok(Control::LeaderChange { leader, voters })
    }
}

/// The leader or the voters that a control record names, for people. `None` for other kinds, and for a malformed record.
pub fn describe_control(key: &[u8], value: &[u8]) -> Option<String> {
    match Control::decode(Offset::NONE, key, value).ok()? {
        Control::LeaderChange { leader, voters } => {
            let voters = Vec::from_iter(voters.iter().map(BrokerId::to_string));
            Some(format!("leader {leader}, voters {}", voters.join(",")))
        }
        Control::KraftVoters(value) => Some(format!("{:?}", kraft::decode_voters(&value).ok()?.to_string())),
        Control::KraftVersion(_) | Control::SnapshotHeader { .. } | Control::SnapshotFooter => None,
    }
}

/// The content of a batch whose CRC is correct.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Content {
    Records(Vec<Record>),
    Control(Vec<Control>),
}

/// Reads a whole batch: checks the CRC, then decodes every record.
pub(super) fn decode(batch: &Batch<'_>) -> Result<Content, DecodeBatchError> {
    batch.verify_crc()?;
    let records = batch.records(DECOMPRESSED_BYTES_MAX)?;
    let mut content = if batch.attributes().is_control() {
        Content::Control(Vec::new())
    } else {
        Content::Records(Vec::new())
    };
    for record in &records {
        let record = record?;
        let offset = record.offset;
        let value = record.value.ok_or(DecodeBatchError::NoValue { offset })?;
        match &mut content {
            Content::Records(records) => {
                let record =
                    Record::decode(value).map_err(|what| DecodeBatchError::Record { offset, what })?;
                records.push(record);
            }
            Content::Control(controls) => {
                controls.push(Control::decode(offset, record.key.unwrap_or_default(), value)?);
            }
        }
    }
    Ok(content)
}

impl LogBatch {
    pub(super) fn decode(batch: &Batch<'_>) -> Result<LogBatch, DecodeBatchError> {
        Ok(LogBatch::decode_with_controls(batch)?.0)
    }

    pub(super) fn decode_with_controls(
        batch: &Batch<'_>,
    ) -> Result<(LogBatch, Vec<Control>), DecodeBatchError> {
        let (records, controls) = match decode(batch)? {
            Content::Records(records) => (records, Vec::new()),
            Content::Control(controls) => (Vec::new(), controls),
        };
        // No record is ever removed from a batch of this log, so its offsets must match its records. If they
        // did not, another voter that takes the batch would compute a wrong end of the log.
        let (base, last) = (batch.base_offset(), batch.last_offset());
        let count = records.len().max(controls.len());
        let spans = last.0.checked_sub(base.0).and_then(|delta| delta.checked_add(1));
        if count == 0 || spans.and_then(|spans| usize::try_from(spans).ok()) != Some(count) {
            return Err(DecodeBatchError::Offsets { base, last, count });
        }
        let batch = LogBatch {
            base_offset: batch.base_offset(),
            last_offset: batch.last_offset(),
            epoch: ControllerEpoch(batch.leader_epoch().0),
            timestamp: batch.max_timestamp(),
            records,
            control_sentences: controls.iter().map(Control::sentence).collect(),
        };
        Ok((batch, controls))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layouts_match_format_md() {
        // docs/internals/formats.md; a Kafka that uses the directory again reads them.
        let leader_change = Control::LeaderChange {
            leader: BrokerId(2),
            voters: vec![BrokerId(1), BrokerId(2)],
        };
        let snapshot = Control::SnapshotHeader {
            last_contained_timestamp: Timestamp(258),
        };
        let value = |control: &Control| control.encode().1;
        assert_eq!(
            value(&leader_change),
            [
                0, 0, 0, 0, 0, 2, // version, leader
                3, 0, 0, 0, 1, 0, 0, 0, 0, 2, 0, // voters
                2, 0, 0, 0, 2, 0, // granting
                0
            ]
        );
        assert_eq!(value(&snapshot), [0, 0, 0, 0, 0, 0, 0, 0, 1, 2, 0]);
        assert_eq!(value(&Control::SnapshotFooter), [0, 0, 0]);
        // version 1, as Kafka writes it: each voter with its directory
        let mut later = vec![0, 1, 0, 0, 0, 2, 2, 0, 0, 0, 2];
        later.extend([7; DIRECTORY_ID_BYTES]);
        later.extend([0, 1, 0]);
        let key = ControlRecordType::LeaderChange.key();
        let found = Control::decode(Offset(0), &key, &later);
        let expected = Control::LeaderChange {
            leader: BrokerId(2),
            voters: vec![BrokerId(2)],
        };
        assert_eq!(found, Ok(expected));
    }
}
