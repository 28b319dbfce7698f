//! An object of the bucket, unchanged and with a repaired checksum: parsed or rejected. A parsed object encodes to the same
//! content, and its searches stay inside it.

use engine::batch::crc;
use tiered::format::{Indexes, Manifest, ManifestItem, Page, PageEntry, PartitionFolder};

pub fn run(bytes: &[u8]) {
    check_indexes(bytes);
    check_indexes(&resealed_indexes(bytes));
    for json in [bytes, sealed_json(bytes).as_slice()] {
        check_manifest(json);
        check_page(json);
    }
}

fn check_indexes(bytes: &[u8]) {
    let Ok(indexes) = Indexes::parse(bytes) else {
        return;
    };
    assert_eq!(Indexes::parse(&indexes.encode()).as_ref(), Ok(&indexes));
    let mut position = 0;
    for (index, chunk) in indexes.chunks.iter().enumerate() {
        assert_eq!(indexes.chunk_of(chunk.base_offset), Some(index));
        let range = indexes.range_of(index).expect("a chunk has a range");
        assert!(range.start == position && !range.is_empty());
        position = range.end;
    }
    assert_eq!(position, indexes.size_bytes);
}

fn check_manifest(bytes: &[u8]) {
    let Ok(manifest) = Manifest::parse(bytes) else {
        return;
    };
    assert_eq!(Manifest::parse(&manifest.encode()).as_ref(), Ok(&manifest));
    assert!(manifest.first_bytes().unwrap_or(0) <= manifest.size_bytes());
    assert_eq!(manifest.segment_count() == 0, manifest.is_empty());
    assert_eq!(manifest.item_of(manifest.end), None);
    for page in &manifest.pages {
        assert_eq!(manifest.item_of(page.base_offset), Some(ManifestItem::Page(page)));
    }
    for entry in &manifest.entries {
        assert_eq!(
            manifest.item_of(entry.base_offset),
            Some(ManifestItem::Entry(entry))
        );
    }
    // A leader deletes these keys.
    let folder = PartitionFolder::at("topic/0");
    for garbage in &manifest.garbage {
        for key in folder.keys_of(garbage.object) {
            assert_eq!(folder.object_of(&key), Some(garbage.object));
        }
    }
}

fn check_page(bytes: &[u8]) {
    let Ok(page) = Page::parse(bytes) else {
        return;
    };
    assert_eq!(Page::parse(&page.encode()).as_ref(), Ok(&page));
    let listed = PageEntry::of(page.entries[0].name, &page.entries).expect("a page has entries");
    assert_eq!(page.clone().into_listed(&listed), Ok(page.entries));
}

/// Repairs magic, version, and the CRC-32C at byte 8, which covers everything from byte 12 on.
fn resealed_indexes(bytes: &[u8]) -> Vec<u8> {
    let rest = bytes.get(12..).unwrap_or_default();
    let sum = crc::crc32c(rest).to_be_bytes();
    [b"RLIX\0\0\0\x01".as_slice(), sum.as_slice(), rest].concat()
}

/// Takes the input as the content of a manifest or a page.
fn sealed_json(content: &[u8]) -> Vec<u8> {
    let sum = crc::crc32c(content);
    let head = format!("{{\"version\":1,\"crc32c\":\"{sum:08x}\",\"content\":");
    [head.as_bytes(), content, b"}\n".as_slice()].concat()
}
