//! The files in `golden/` were made from the drawings in the module docs, not by this code. Add files for a new version, and edit none.

use bytes::Bytes;
use engine::batch::crc::crc32c;
use engine::format::AbortedTransaction;
use engine::format::epoch_cache::EpochEntry;
use types::{LeaderEpoch, Offset, PartitionId, ProducerId, Timestamp};
use uuid::Uuid;

use super::*;

const MANIFEST: &[u8] = include_bytes!("golden/manifest-1.json");
const PAGE: &[u8] = include_bytes!("golden/page-1.json");
const INDEXES: &[u8] = include_bytes!("golden/indexes-1");
const WRITER: Writer = Writer {
    generation: 0,
    leader_epoch: LeaderEpoch(3),
};

fn name(base_offset: i64) -> ObjectName {
    ObjectName {
        base_offset: Offset(base_offset),
        writer: WRITER,
        random: RandomId(0xab),
    }
}

fn entry(base_offset: i64) -> Entry {
    Entry {
        name: name(base_offset),
        base_offset: Offset(base_offset),
        end: Offset(base_offset + 10),
        size_bytes: 1000,
        indexes_bytes: 70,
        max_timestamp: Timestamp(1010 + base_offset),
        uploaded_at: Timestamp(2000),
    }
}

fn page() -> Page {
    Page {
        entries: vec![entry(10), entry(20)],
    }
}

fn manifest() -> Manifest {
    Manifest {
        end: Offset(40),
        leader_epochs: vec![EpochStart {
            epoch: LeaderEpoch(2),
            start_offset: Offset(0),
        }],
        pages: vec![PageEntry::of(name(10), &page().entries).unwrap()],
        entries: vec![entry(30)],
        garbage: vec![Garbage {
            object: Object::Segment(name(0)),
            size_bytes: 1000,
            released_at: Timestamp(2500),
        }],
        sweep_at: Some(Timestamp(9000)),
        ..Manifest::empty(WRITER, RandomId(0xff), Offset(15))
    }
}

fn indexes() -> Indexes {
    let chunk = |base_offset, position, timestamp| Chunk {
        base_offset: Offset(base_offset),
        position,
        max_timestamp: Timestamp(timestamp),
    };
    Indexes {
        base_offset: Offset(30),
        end: Offset(40),
        size_bytes: 1000,
        chunks: vec![chunk(30, 0, 1040), chunk(35, 600, 1035)],
        aborted: vec![AbortedTransaction {
            producer_id: ProducerId(7),
            first_offset: Offset(28),
            last_offset: Offset(44),
            last_stable_offset: Offset(45),
        }],
        leader_epochs: vec![EpochEntry {
            epoch: LeaderEpoch(2),
            start_offset: Offset(0),
        }],
        producer_snapshot: Bytes::from_static(b"abc"),
    }
}

/// Breaks in production: a new release cannot read its bucket, or an old one cannot read what a new one writes.
#[test]
fn the_formats_are_those_of_the_golden_files() {
    assert_eq!(manifest().encode(), MANIFEST);
    assert_eq!(Manifest::parse(MANIFEST), Ok(manifest()));
    assert_eq!(page().encode(), PAGE);
    assert_eq!(Page::parse(PAGE), Ok(page()));
    assert_eq!(indexes().encode(), INDEXES);
    assert_eq!(Indexes::parse(INDEXES), Ok(indexes()));
}

/// Breaks in production: one changed digit moves the log start, and the leader deletes records.
#[test]
fn no_changed_bit_and_no_cut_passes() {
    let accepts = |bytes: &[u8]| {
        Manifest::parse(bytes).is_ok() || Page::parse(bytes).is_ok() || Indexes::parse(bytes).is_ok()
    };
    for sound in [MANIFEST, PAGE, INDEXES] {
        for bit in 0..sound.len() * 8 {
            let mut flipped = sound.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(!accepts(&flipped), "bit {bit}");
        }
        // Without the two last bytes of its frame, the content of a JSON object is still whole.
        assert!((0..sound.len() - 2).all(|cut| !accepts(&sound[..cut])));
    }
}

/// Breaks in production: an old broker takes the manifest of a new one for damage, and the operator looks for a fault of the store.
#[test]
fn a_newer_version_is_named() {
    let expected = FormatError::Version {
        expected: 1,
        found: 2,
    };
    assert_eq!(Manifest::parse(&sealed::seal(2, &manifest())), Err(expected));
}

/// Breaks in production: a count in a damaged object makes the broker allocate gigabytes.
#[test]
fn counts_are_checked_against_the_size() {
    for at in [36, 40, 44, 48] {
        let mut bytes = INDEXES.to_vec();
        bytes[at..at + 4].fill(0xff);
        let crc = crc32c(&bytes[12..]);
        bytes[8..12].copy_from_slice(&crc.to_be_bytes());
        assert!(
            matches!(Indexes::parse(&bytes), Err(FormatError::Length { .. })),
            "{at}"
        );
    }
    assert!(matches!(
        Page::parse(&vec![b' '; 2 << 20]),
        Err(FormatError::TooLarge { .. })
    ));
}

/// Breaks in production: consumers skip records or get them twice, or the leader deletes a segment of the list.
#[test]
fn a_manifest_that_breaks_the_invariant_is_rejected() {
    let changes: [fn(&mut Manifest); 7] = [
        |manifest| manifest.entries = vec![entry(31)],
        |manifest| manifest.entries = vec![entry(20), entry(30)],
        |manifest| manifest.end = Offset(41),
        |manifest| manifest.log_start = Offset(9),
        |manifest| manifest.log_start = Offset(41),
        |manifest| manifest.pages[0].size_bytes = u64::MAX,
        |manifest| manifest.garbage[0].object = Object::Segment(name(30)),
    ];
    for (index, change) in changes.into_iter().enumerate() {
        let mut manifest = manifest();
        change(&mut manifest);
        assert!(
            matches!(Manifest::parse(&manifest.encode()), Err(FormatError::Content(_))),
            "{index}"
        );
    }
}

/// Breaks in production: a reader gets the wrong segment, or one that retention has released.
#[test]
fn offsets_lead_to_their_page_segment_and_chunk() {
    let manifest = manifest();
    let places = [9, 10, 29, 30, 39, 40].map(|offset| manifest.item_of(Offset(offset)));
    let (paged, listed) = (
        Some(ManifestItem::Page(&manifest.pages[0])),
        Some(ManifestItem::Entry(&manifest.entries[0])),
    );
    assert_eq!(places, [None, paged, paged, listed, listed, None]);

    let rest = PageEntry::of(name(10), &[entry(20)]).unwrap();
    assert_eq!(page().into_listed(&rest), Ok(vec![entry(20)]));
    assert!(
        page()
            .into_listed(&PageEntry {
                size_bytes: 1,
                ..rest
            })
            .is_err()
    );

    let indexes = indexes();
    assert_eq!(
        [29, 34, 35].map(|offset| indexes.chunk_of(Offset(offset))),
        [Some(0), Some(0), Some(1)]
    );
    assert_eq!(
        [0, 1, 2].map(|chunk| indexes.range_of(chunk)),
        [Some(0..600), Some(600..1000), None]
    );
    assert!(indexes.check_against(&entry(30)).is_ok() && indexes.check_against(&entry(20)).is_err());
}

/// Breaks in production: a download begins inside a batch, or a search by time skips a chunk.
#[test]
fn chunks_begin_with_batches() {
    let mut table = ChunkTable::default();
    for (offset, timestamp) in [(0, 5), (1, 9), (2, 3), (3, 4)] {
        table.push(Offset(offset), 400 << 10, Timestamp(timestamp));
    }
    let found: Vec<_> = table
        .chunks
        .iter()
        .map(|chunk| (chunk.base_offset.0, chunk.position, chunk.max_timestamp.0))
        .collect();
    assert_eq!(found, [(0, 0, 9), (3, 1200 << 10, 4)]);
}

/// Breaks in production: the sweep deletes a file that ringlog has not written, or misses its own.
#[test]
fn keys_lead_back_to_their_objects() {
    let topic = TopicFolder::new("cluster", "my-topic", Uuid::nil());
    assert_eq!(topic.topic(), Some(("my-topic", Uuid::nil())));
    let folder = topic.partition(PartitionId(1));
    let expected = "cluster/topics/my-topic-AAAAAAAAAAAAAAAAAAAAAA/1/00000000000000000030-0-3-00000000000000ab/00000000000000000030.log";
    assert_eq!(folder.segment(name(30)), expected);
    for object in [Object::Segment(name(30)), Object::Page(name(30))] {
        assert!(
            folder
                .keys_of(object)
                .iter()
                .all(|key| folder.object_of(key) == Some(object))
        );
    }
    let of_other = topic.partition(PartitionId(10)).indexes(name(30));
    for foreign in [
        folder.manifest(),
        format!("{expected}.bak"),
        format!("{folder}/notes/indexes"),
        of_other,
    ] {
        assert_eq!(folder.object_of(&foreign), None, "{foreign}");
    }
    assert_eq!(ObjectName::parse("30-0-3-ab"), None);
}
