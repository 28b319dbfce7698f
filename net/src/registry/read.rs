//! A broker reads `_schemas-0` at its leader.
//!
//! Not Kafka's Fetch: a copy must learn whether the high watermark is settled, and whether compaction has passed its position. It
//! must also be able to read without an ACL on the topic.
//!
//! ```text
//! request   position | is loaded i8 | wants records i8 | wait ms i32
//! answer    error code i16 | without an error: position | restarts i8 | stable end i64, or -1 | batches, to the end of the frame
//! position  topic id | offset i64 | epoch of the last batch i32 | epoch of the leader i32
//! ```

use bytes::Bytes;
use reactor::SendChunk;
use types::{ErrorCode, LeaderEpoch, Offset};

use super::{LogMark, frame, writer};
use crate::wire::{Encoding, Reader, Writer};

/// How far a copy has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Position {
    /// The copy has all records below it.
    pub next: LogMark,
    /// Leader epoch of the batch that ends at `next`. `NONE` if compaction has removed that batch.
    pub batch_epoch: LeaderEpoch,
    /// Epoch of the leader that has served the position. Within one epoch, a log is never truncated.
    pub leader_epoch: LeaderEpoch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReadRequest {
    pub position: Position,
    /// The copy has reached the end of the log before.
    pub is_loaded: bool,
    /// False: the broker asks only for [`Chunk::stable_end`], and whether its position is valid.
    pub wants_records: bool,
    /// How long the leader may wait for records.
    pub wait_ms: i32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Chunk {
    /// The position after `batches`.
    pub position: Position,
    /// The requested position is not one of this log. `batches` begin at the log's start, and the copy must be built again.
    pub restarts: bool,
    /// The last stable offset. `None` while a new leader's high watermark may be below that of its predecessor.
    pub stable_end: Option<Offset>,
    /// Committed batches, without transaction markers and without those of aborted transactions.
    pub batches: Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReadAnswer(pub Result<Chunk, ErrorCode>);

impl Position {
    /// The position of an empty copy.
    pub fn start_of(topic_id: uuid::Uuid) -> Position {
        Position {
            next: LogMark {
                topic_id,
                offset: Offset(0),
            },
            batch_epoch: LeaderEpoch::NONE,
            leader_epoch: LeaderEpoch::NONE,
        }
    }

    fn write(&self, out: &mut Writer<Vec<u8>>) {
        out.uuid(self.next.topic_id);
        out.i64(self.next.offset.0);
        out.i32(self.batch_epoch.0);
        out.i32(self.leader_epoch.0);
    }

    fn read(reader: &mut Reader<'_>) -> Option<Position> {
        Some(Position {
            next: LogMark {
                topic_id: reader.uuid().ok()?,
                offset: Offset(reader.i64().ok().filter(|offset| *offset >= 0)?),
            },
            batch_epoch: LeaderEpoch(reader.i32().ok()?),
            leader_epoch: LeaderEpoch(reader.i32().ok()?),
        })
    }
}

impl ReadRequest {
    pub fn encode(&self) -> Vec<u8> {
        let mut out = writer();
        self.position.write(&mut out);
        out.bool(self.is_loaded);
        out.bool(self.wants_records);
        out.i32(self.wait_ms);
        out.into_inner()
    }

    /// `None`: the request is malformed.
    pub fn decode(bytes: &[u8]) -> Option<ReadRequest> {
        let mut reader = Reader::new(bytes, Encoding::Flexible);
        Some(ReadRequest {
            position: Position::read(&mut reader)?,
            is_loaded: reader.bool().ok()?,
            wants_records: reader.bool().ok()?,
            wait_ms: reader.i32().ok()?,
        })
    }
}

impl ReadAnswer {
    pub fn frame(self, correlation_id: i32) -> Vec<SendChunk> {
        let mut out = writer();
        out.i16(self.0.as_ref().err().map_or(0, |code| code.code()));
        let Ok(chunk) = self.0 else {
            return frame(correlation_id, out, Bytes::new());
        };
        chunk.position.write(&mut out);
        out.bool(chunk.restarts);
        out.i64(chunk.stable_end.map_or(-1, |end| end.0));
        frame(correlation_id, out, chunk.batches)
    }

    /// `None`: the answer is malformed.
    pub fn decode(bytes: &Bytes) -> Option<ReadAnswer> {
        let mut reader = Reader::new(bytes, Encoding::Flexible);
        Some(ReadAnswer(match ErrorCode::from_code(reader.i16().ok()?) {
            ErrorCode::None => Ok(Chunk {
                position: Position::read(&mut reader)?,
                restarts: reader.bool().ok()?,
                stable_end: Some(Offset(reader.i64().ok()?)).filter(|end| end.0 >= 0),
                batches: bytes.slice(reader.position()..),
            }),
            code => Err(code),
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::super::received;
    use super::*;

    /// Breaks in production: a broker takes an unsettled high watermark for the end of the log, and answers 404.
    #[test]
    fn reads_arrive_as_they_were_sent() {
        let position = Position::start_of(uuid::Uuid::from_u128(7));
        let request = ReadRequest {
            position,
            is_loaded: true,
            wants_records: false,
            wait_ms: 5,
        };
        assert_eq!(ReadRequest::decode(&request.encode()), Some(request));
        let chunk = |stable_end| Chunk {
            position,
            restarts: true,
            stable_end,
            batches: Bytes::from_static(b"batches"),
        };
        for answer in [
            Ok(chunk(None)),
            Ok(chunk(Some(Offset(0)))),
            Err(ErrorCode::NotLeaderOrFollower),
        ] {
            let answer = ReadAnswer(answer);
            assert_eq!(
                ReadAnswer::decode(&received(&answer.clone().frame(1))),
                Some(answer)
            );
        }
    }
}
