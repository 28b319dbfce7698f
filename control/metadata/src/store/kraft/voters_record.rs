//! VotersRecord and KRaftVersionRecord (KIP-853), version 0 of both.

use crate::quorum::{ReplicaKey, Voter, VoterSet};
use bytes::BytesMut;
use config::Endpoint;
use types::{BrokerId, DirectoryId};
use uuid::Uuid;
use wire::{Encoding, Reader, Value, WireError, Writer};

/// Kafka's default name for the controllers' listener.
const LISTENER: &str = "CONTROLLER";
/// The range of `kraft.version` that our voters support.
const KRAFT_VERSIONS: (i16, i16) = (0, 1);

wire::structures! {
    pub struct VotersRecord {
        version: i16,
        voters: Vec<StoredVoter>,
    }
    tagged {
        /// Our own field, which Kafka ignores. Its tag is far from those that Kafka assigns.
        10_000 log_id: Option<Uuid> as Present,
    }

    pub struct StoredVoter {
        id: BrokerId,
        directory: DirectoryId,
        /// Listener, host and port.
        endpoints: Vec<(String, String, u16)>,
        kraft_versions: (i16, i16),
    }
}

/// The layout of an id that is written only if it is set.
struct Present;

wire::convert! {
    impl Present for Option<Uuid> as Uuid { read: Some, write: |id| id.unwrap_or_default() }
}

fn encoded(record: &impl Value) -> Box<[u8]> {
    let mut writer = Writer::stored(BytesMut::new(), Encoding::Flexible);
    writer.value(record, 0);
    writer.get_ref()[..].into()
}

pub(super) fn encode_version(kraft_version: i16) -> Box<[u8]> {
    encoded(&(0i16, kraft_version))
}

pub(super) fn encode(voters: &VoterSet) -> Box<[u8]> {
    let stored = voters.iter().map(|voter| StoredVoter {
        id: voter.key.id,
        directory: voter.key.directory,
        endpoints: vec![(
            LISTENER.to_owned(),
            voter.endpoint.host.clone(),
            voter.endpoint.port,
        )],
        kraft_versions: KRAFT_VERSIONS,
    });
    encoded(&VotersRecord {
        version: 0,
        voters: stored.collect(),
        log_id: voters.log_id(),
    })
}

pub(in crate::store) fn decode(bytes: &[u8]) -> Result<VoterSet, WireError> {
    let record: VotersRecord = Reader::stored(bytes, Encoding::Flexible).value(0)?;
    let voters = record.voters.into_iter().map(|voter| {
        let (_, host, port) = voter.endpoints.into_iter().next().unwrap_or_default();
        Voter {
            key: ReplicaKey::new(voter.id, voter.directory),
            endpoint: Endpoint { host, port },
        }
    });
    Ok(VoterSet::new(voters.collect::<Vec<_>>()).of_log(record.log_id))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn layouts_match_format_md() {
        // docs/internals/formats.md; a Kafka that uses the directory again reads them.
        let voters = VoterSet::parse("2@ab:9093").expect("voters");
        let voters = voters.with_directories(|_| Some(DirectoryId(Uuid::from_u128(5))));
        let mut expected = vec![0, 0, 2, 0, 0, 0, 2];
        expected.extend([0; 15]);
        expected.extend([5, 2, 11]);
        expected.extend(b"CONTROLLER");
        expected.extend([3, b'a', b'b', 0x23, 0x85, 0]);
        expected.extend([0, 0, 0, 1, 0, 0, 0]);
        assert_eq!(&*encode(&voters), expected);
        assert_eq!(&*encode_version(1), [0, 0, 0, 1, 0]);
    }

    #[test]
    fn voters_round_trip() {
        // Otherwise the quorum would have other voters after a restart.
        let mut voters = VoterSet::parse("1@a:9093,2@[::1]:9094,30@c.d:1").expect("voters");
        voters = voters.with_directories(|id| (id.0 == 2).then_some(DirectoryId(Uuid::from_u128(5))));
        assert_eq!(decode(&encode(&voters)), Ok(voters.clone()));
        voters = voters.of_log(Some(Uuid::from_u128(99)));
        assert_eq!(decode(&encode(&voters)), Ok(voters.clone()));
        let bytes = encode(&voters);
        for cut in 0..bytes.len() {
            assert!(decode(&bytes[..cut]).is_err(), "cut at {cut}");
        }
    }
}
