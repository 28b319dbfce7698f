use super::*;

const FILE: FileHeader = FileHeader {
    journal_id: Uuid::from_u128(0x0102_0304_0506_0708_090a_0b0c_0d0e_0f10),
    shard: 3,
    file_number: 7,
    file_bytes: 64 << 20,
};

fn frame(bodies: &[(EntryKind, &[u8])]) -> Vec<u8> {
    let payload_bytes: usize = bodies.iter().map(|(_, body)| entry_bytes(body.len())).sum();
    let header = FrameHeader {
        journal_id: FILE.journal_id,
        sequence: 41,
        replay_from: 12,
        payload_bytes: payload_bytes as u32,
        entry_count: bodies.len() as u32,
    };
    let mut frame = vec![0; header.frame_bytes() as usize];
    header.write(frame.first_chunk_mut().unwrap());
    let mut at = FRAME_HEADER_BYTES;
    for (number, (kind, body)) in bodies.iter().enumerate() {
        let entry = EntryHeader {
            kind: *kind,
            partition: TopicIdPartition::new(Uuid::from_u128(9), PartitionId(number as i32)),
            offset: Offset(1000 + number as i64),
            body_bytes: body.len() as u32,
            gap: 5,
        };
        write_entry_header(&mut frame[at..], &entry);
        frame[at + ENTRY_HEADER_BYTES..][..body.len()].copy_from_slice(body);
        at += entry_bytes(body.len());
    }
    FrameHeader::seal(&mut frame);
    frame
}

#[test]
fn a_file_header_lies_where_the_drawing_says() {
    // Every journal on disk has this layout. If a field moved, a restart would lose acknowledged records.
    let block = FILE.encode();
    assert_eq!(&block[..8], b"RNGLOGJ1");
    assert_eq!(block[8..12], crc32c(&block[12..64]).to_le_bytes());
    assert_eq!(block[12..16], [1, 0, 0, 0]);
    assert_eq!(
        block[16..32],
        [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16]
    );
    assert_eq!(block[32..40], [3, 0, 0, 0, 7, 0, 0, 0]);
    assert_eq!(block[40..48], (64u64 << 20).to_le_bytes());
    assert!(block[48..].iter().all(|byte| *byte == 0));
    assert_eq!(FileHeader::parse(&block), Ok(FILE));
}

#[test]
fn every_flipped_bit_of_a_file_header_is_seen() {
    let block = FILE.encode();
    for bit in 0..64 * 8 {
        let mut flipped = block;
        flipped[bit / 8] ^= 1 << (bit % 8);
        let error = FileHeader::parse(&flipped).unwrap_err();
        match bit / 8 {
            0..8 => assert!(matches!(error, FormatError::Magic { .. }), "{error}"),
            _ => assert!(matches!(error, FormatError::Crc { .. }), "{error}"),
        }
    }
    assert!(matches!(
        FileHeader::parse(&block[..63]),
        Err(FormatError::Short {
            expected: 64,
            found: 63,
            ..
        })
    ));
}

#[test]
fn a_newer_version_is_not_taken_for_damage() {
    let sealed = |version: u32, file_bytes: u64| {
        let mut block = FileHeader { file_bytes, ..FILE }.encode();
        block[12..16].copy_from_slice(&version.to_le_bytes());
        let crc = crc32c(&block[FILE_CRC]);
        block[8..12].copy_from_slice(&crc.to_le_bytes());
        FileHeader::parse(&block)
    };
    for (version, file_bytes, error) in [
        (2, FILE.file_bytes, FormatError::NewerVersion { found: 2 }),
        (0, FILE.file_bytes, FormatError::UnknownVersion { found: 0 }),
        (1, 4096, FormatError::FileBytes { found: 4096 }),
        (1, 8193, FormatError::FileBytes { found: 8193 }),
    ] {
        assert_eq!(sealed(version, file_bytes), Err(error));
    }
}

#[test]
fn a_frame_is_read_back_entry_by_entry() {
    let frame = frame(&[
        (EntryKind::Batch, b"a batch"),
        (EntryKind::Reset, b""),
        (EntryKind::Batch, b"8 bytes!"),
    ]);
    assert_eq!(frame.len(), BLOCK_BYTES);
    assert_eq!(&frame[..4], b"RJF1");
    assert_eq!(frame[24..32], 41u64.to_le_bytes());
    assert_eq!(frame[40..48], [48 + 40 + 48, 0, 0, 0, 3, 0, 0, 0]);
    let header = FrameHeader::check(&frame).unwrap();
    assert_eq!(
        (header.sequence, header.replay_from, header.entry_count),
        (41, 12, 3)
    );
    let found: Vec<_> = entries(header.payload(&frame)).map(Result::unwrap).collect();
    let told: Vec<_> = found
        .iter()
        .map(|entry| (entry.header.kind, entry.header.offset, entry.position, entry.body))
        .collect();
    assert_eq!(
        told,
        [
            (EntryKind::Batch, Offset(1000), 0, &b"a batch"[..]),
            (EntryKind::Reset, Offset(1001), 48, b""),
            (EntryKind::Batch, Offset(1002), 88, b"8 bytes!"),
        ]
    );
    assert_eq!(found[2].header.partition.topic_id, Uuid::from_u128(9));
    assert_eq!(
        (found[2].header.partition.partition, found[2].header.gap),
        (PartitionId(2), 5)
    );
}

#[test]
fn every_flipped_bit_and_every_cut_of_a_frame_is_seen() {
    // If a torn frame passed, replay would append half a record, or records that were never acknowledged.
    let frame = frame(&[(EntryKind::Batch, &[7; 100])]);
    let written = FrameHeader::check(&frame).unwrap().written_bytes();
    for bit in 0..written * 8 {
        let mut flipped = frame.clone();
        flipped[bit / 8] ^= 1 << (bit % 8);
        assert!(FrameHeader::check(&flipped).is_err(), "bit {bit}");
    }
    for cut in 0..written {
        assert!(matches!(
            FrameHeader::check(&frame[..cut]),
            Err(FormatError::Short { .. })
        ));
    }
    assert!(FrameHeader::check(&frame[..written]).is_ok());
}

#[test]
fn entries_stay_inside_the_payload_whatever_it_says() {
    let frame = frame(&[(EntryKind::Batch, b"12345"), (EntryKind::Batch, b"67890")]);
    let payload = FrameHeader::parse(&frame).unwrap().payload(&frame).to_vec();
    let last_error = |payload: &[u8]| entries(payload).last().unwrap().unwrap_err();
    let second = entry_bytes(5);
    let mut long = payload.clone();
    long[second + 32..second + 36].copy_from_slice(&u32::MAX.to_le_bytes());
    assert_eq!(entries(&long).count(), 2);
    let expected = FormatError::EntryCut {
        position: 48,
        expected: (1 << 32) + 40,
        found: 48,
    };
    assert_eq!(last_error(&long), expected);
    let mut kind = payload.clone();
    kind[second] = 4;
    assert_eq!(
        last_error(&kind),
        FormatError::EntryKind {
            position: 48,
            found: 4
        }
    );
    for at in [1, ENTRY_HEADER_BYTES + 5] {
        let mut padded = payload.clone();
        padded[second + at] = 1;
        assert_eq!(last_error(&padded), FormatError::EntryPadding { position: 48 });
    }
    for cut in 1..second {
        assert!(entries(&payload[..cut]).next().unwrap().is_err());
    }
    assert_eq!(entries(&[]).count(), 0);
}

#[test]
fn files_are_named_by_number() {
    assert_eq!(file_name(7), "00000007.journal");
    assert_eq!(file_number("00000007.journal"), Some(7));
    for other in [
        "7.journal",
        "+0000007.journal",
        "00000007.log",
        "0000000x.journal",
    ] {
        assert_eq!(file_number(other), None, "{other}");
    }
}

#[test]
fn sizes_are_whole_blocks_and_never_overflow() {
    assert_eq!((entry_bytes(0), entry_bytes(1), entry_bytes(8)), (40, 48, 48));
    assert_eq!(frame_bytes(0), 4096);
    assert_eq!(frame_bytes(4048), 4096);
    assert_eq!(frame_bytes(4049), 8192);
    assert_eq!(frame_bytes(u64::from(u32::MAX)), (1 << 32) + 4096);
}
