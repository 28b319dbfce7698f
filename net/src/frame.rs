//! A frame is a big-endian i32 length, followed by that many bytes.

use bytes::{Buf, Bytes, BytesMut};
use reactor::SendChunk;

/// Why received bytes are not frames. The connection must be closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum FrameError {
    #[error("negative frame size {announced}")]
    Negative { announced: i32 },
    #[error("a frame of {announced} bytes, and at most {max} are allowed")]
    TooLarge { announced: usize, max: usize },
    #[error("a TLS hello on a plaintext listener")]
    Tls,
    #[error("an HTTP request on a listener for Kafka's protocol")]
    Http,
}

/// Splits the next whole frame off `received`, without its length. `None` if bytes are missing; it allocates nothing
/// for them.
#[inline]
pub fn next_frame(received: &mut BytesMut, bytes_max: usize) -> Result<Option<BytesMut>, FrameError> {
    let Some(size) = announced(received, bytes_max)? else {
        return Ok(None);
    };
    if received.len() - 4 < size {
        return Ok(None);
    }
    received.advance(4);
    Ok(Some(received.split_to(size)))
}

/// The number of missing bytes of the next frame, if its length has arrived.
#[inline]
pub fn missing_bytes(received: &BytesMut, bytes_max: usize) -> Result<Option<usize>, FrameError> {
    Ok(announced(received, bytes_max)?.map(|size| (size + 4).saturating_sub(received.len())))
}

/// Shorter records always leave their frame: its memory may hold the frames of other requests, too.
const RECORDS_WITH_FRAME_MIN: usize = 4096;
/// The part of a frame that records must be, or they leave it.
const PART_OF_FRAME_MIN: usize = 16;

/// Gives short records memory of their own. A log may keep them for minutes, and would keep the memory of the whole frame.
pub(crate) fn without_frame(records: BytesMut, frame_bytes: usize) -> BytesMut {
    if leave_frame(records.len(), frame_bytes) {
        return BytesMut::from(&records[..]);
    }
    records
}

/// Whether records are so short that they get memory of their own; see [`without_frame`].
pub(crate) fn leave_frame(record_bytes: usize, frame_bytes: usize) -> bool {
    record_bytes < RECORDS_WITH_FRAME_MIN.max(frame_bytes / PART_OF_FRAME_MIN)
}

#[inline]
fn announced(received: &BytesMut, bytes_max: usize) -> Result<Option<usize>, FrameError> {
    let Some(prefix) = received.first_chunk::<4>() else {
        return Ok(None);
    };
    let announced = i32::from_be_bytes(*prefix);
    match usize::try_from(announced) {
        Ok(size) if size <= bytes_max => Ok(Some(size)),
        Ok(size) => Err(foreign_protocol(prefix).unwrap_or(FrameError::TooLarge {
            announced: size,
            max: bytes_max,
        })),
        Err(_) => Err(FrameError::Negative { announced }),
    }
}

/// Recognises other protocols that clients send to a Kafka port by mistake. As a length, their first bytes mean
/// hundreds of MiB, so only rejected lengths need this check.
#[cold]
fn foreign_protocol(prefix: &[u8; 4]) -> Option<FrameError> {
    match prefix {
        [0x16, 0x03, 0x00..=0x04, _] => Some(FrameError::Tls),
        b"GET " | b"POST" | b"PUT " | b"HEAD" | b"OPTI" | b"DELE" | b"PRI " | b"CONN" => {
            Some(FrameError::Http)
        }
        _ => None,
    }
}

/// A buffer with room for the length, which [`finish_frame`] fills in.
pub(crate) fn start_frame() -> BytesMut {
    // most responses are smaller: measured 20 to 400 bytes, without Produce and Fetch
    let mut frame = BytesMut::with_capacity(512);
    frame.extend_from_slice(&[0; 4]);
    frame
}

pub(crate) fn finish_frame(mut frame: BytesMut) -> Bytes {
    let length = frame.len().saturating_sub(4);
    set_frame_length(&mut frame, length);
    frame.freeze()
}

/// Writes the length of a frame whose first bytes are these.
pub(crate) fn set_frame_length(frame: &mut BytesMut, length: usize) {
    if let Some(prefix) = frame.first_chunk_mut::<4>() {
        *prefix = (length as i32).to_be_bytes();
    }
}

/// Inserts chunks into `head` at ascending positions, and sets the frame's length. `head` stays one allocation; its
/// parts are slices of it.
pub(crate) fn interleave(mut head: BytesMut, cuts: Vec<(usize, Vec<SendChunk>)>) -> Vec<SendChunk> {
    if cuts.is_empty() {
        return vec![SendChunk::Bytes(finish_frame(head))];
    }
    let record_bytes: usize = cuts
        .iter()
        .flat_map(|(_, pieces)| pieces)
        .map(SendChunk::len)
        .sum();
    let length = head.len().saturating_sub(4) + record_bytes;
    set_frame_length(&mut head, length);
    let mut head = head.freeze();
    let mut taken = 0;
    let mut frame = Vec::with_capacity(cuts.len() * 2 + 1);
    for (cut, pieces) in cuts {
        let part = head.split_to((cut - taken).min(head.len()));
        taken = cut;
        if !part.is_empty() {
            frame.push(SendChunk::Bytes(part));
        }
        frame.extend(pieces);
    }
    if !head.is_empty() {
        frame.push(SendChunk::Bytes(head));
    }
    frame
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX: usize = 100 << 20;

    #[test]
    fn frames_come_out_whole_and_in_order() {
        let mut received = BytesMut::from(&[0, 0, 0, 2, 7, 8, 0, 0, 0, 0, 0, 0, 0, 3, 1][..]);
        assert_eq!(
            next_frame(&mut received, MAX).unwrap().as_deref(),
            Some(&[7, 8][..])
        );
        assert_eq!(next_frame(&mut received, MAX).unwrap().as_deref(), Some(&[][..]));
        assert_eq!(next_frame(&mut received, MAX), Ok(None));
        assert_eq!(missing_bytes(&received, MAX), Ok(Some(2)));
        received.truncate(3);
        assert_eq!(missing_bytes(&received, MAX), Ok(None));
    }

    /// A quiet log keeps its last batches. Each of them kept a frame of up to a MiB.
    #[test]
    fn short_records_do_not_keep_their_frame() {
        let mut frame = BytesMut::from(&[7; 1 << 20][..]);
        let memory = frame.as_ptr_range();
        let mut are_in_frame = |bytes| {
            let records = without_frame(frame.split_to(bytes), 1 << 20);
            assert_eq!(records, vec![7; bytes]);
            memory.contains(&records.as_ptr())
        };
        assert!(!are_in_frame(100));
        assert!(!are_in_frame(10_000));
        assert!(are_in_frame(100_000));
    }

    #[test]
    fn sizes_and_foreign_protocols_are_refused() {
        let refused = |bytes: &[u8]| next_frame(&mut BytesMut::from(bytes), MAX).unwrap_err();
        assert_eq!(
            refused(&[0xff, 0xff, 0xff, 0xff]),
            FrameError::Negative { announced: -1 }
        );
        assert_eq!(
            refused(&[0x7f, 0, 0, 0]),
            FrameError::TooLarge {
                announced: 0x7f00_0000,
                max: MAX
            }
        );
        assert_eq!(refused(b"GET / HTTP/1.1\r\n"), FrameError::Http);
        assert_eq!(refused(&[0x16, 0x03, 0x01, 0x02, 0x00]), FrameError::Tls);
    }
}
