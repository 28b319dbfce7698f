//! Tagged fields between ringlog's voters. Kafka and earlier releases skip them.

use std::collections::BTreeMap;

use bytes::{BufMut, Bytes, BytesMut};
use metadata::quorum::Holding;
use types::{DirectoryId, LeanCollect};
use uuid::Uuid;

/// In a Fetch, without content: the replica's disk is new.
const NEWCOMER: i32 = 10_000;
/// In a Fetch response: whether there is a log. A byte for the kind, and an id if there is one.
const HOLDING: i32 = 10_001;
/// In the response to DescribeCluster, without content: the cluster's id is only a proposal.
const PROPOSAL: i32 = 10_002;
/// In a Fetch: the CRC of the replica's last batch.
const LAST_CRC: i32 = 10_003;
/// In the error response to DescribeCluster: the id of a node that knows no voters yet.
const SEARCHING: i32 = 10_020;

const NOTHING: u8 = 0;
const LOG: u8 = 1;

pub(super) type Tagged = BTreeMap<i32, Bytes>;

pub(super) fn of_fetch(is_newcomer: bool, last_crc: Option<u32>) -> Tagged {
    let newcomer = is_newcomer.then(|| (NEWCOMER, Bytes::new()));
    let last_crc = last_crc.map(|crc| (LAST_CRC, Bytes::copy_from_slice(&crc.to_be_bytes())));
    newcomer.into_iter().chain(last_crc).lean_collect()
}

pub(super) fn read_last_crc(fields: &Tagged) -> Option<u32> {
    Some(u32::from_be_bytes(fields.get(&LAST_CRC)?[..].try_into().ok()?))
}

pub(super) fn is_newcomer(fields: &Tagged) -> bool {
    fields.contains_key(&NEWCOMER)
}

pub(super) fn proposal(is_proposal: bool) -> Tagged {
    Tagged::from_iter(is_proposal.then(|| (PROPOSAL, Bytes::new())))
}

pub(super) fn is_proposal(fields: &Tagged) -> bool {
    fields.contains_key(&PROPOSAL)
}

pub(super) fn searching(id: i32) -> Tagged {
    Tagged::from([(SEARCHING, Bytes::copy_from_slice(&id.to_be_bytes()))])
}

pub(super) fn read_searching(fields: &Tagged) -> Option<i32> {
    let id = i32::from_be_bytes(fields.get(&SEARCHING)?[..].try_into().ok()?);
    (id >= 0).then_some(id)
}

pub(super) fn holding(holding: Holding) -> Tagged {
    let (kind, id) = match holding {
        Holding::Unknown => return Tagged::new(),
        Holding::Nothing(directory) => (NOTHING, Some(directory.0)),
        Holding::Log(id) => (LOG, id),
    };
    let mut bytes = BytesMut::new();
    bytes.put_u8(kind);
    if let Some(id) = id {
        bytes.put_slice(id.as_bytes());
    }
    Tagged::from([(HOLDING, bytes.freeze())])
}

/// An unknown value counts as a log, so that nobody founds a second cluster beside it.
pub(super) fn read_holding(fields: &Tagged) -> Holding {
    let Some(bytes) = fields.get(&HOLDING) else {
        return Holding::Unknown;
    };
    let id = bytes.get(1..).and_then(|id| Uuid::from_slice(id).ok());
    match (bytes.first(), id) {
        (Some(&NOTHING), Some(directory)) => Holding::Nothing(DirectoryId(directory)),
        (Some(&LOG), id) => Holding::Log(id),
        _ => Holding::Log(None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_a_voter_has_arrives_as_it_was() {
        // A new cluster would be founded beside the log of the old one.
        let id = Uuid::from_u128(7);
        for said in [
            Holding::Unknown,
            Holding::Nothing(DirectoryId(id)),
            Holding::Log(None),
            Holding::Log(Some(id)),
        ] {
            assert_eq!(read_holding(&holding(said)), said);
        }
        for odd in [&b""[..], b"\0", b"\0short", b"\x07"] {
            let fields = Tagged::from([(HOLDING, Bytes::from_static(odd))]);
            assert_eq!(read_holding(&fields), Holding::Log(None), "{odd:?}");
        }
        assert!(is_newcomer(&of_fetch(true, None)) && !is_newcomer(&of_fetch(false, Some(7))));
    }
}
