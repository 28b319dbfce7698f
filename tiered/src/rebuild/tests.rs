//! Damaged partitions in a simulated store. Each batch has one record, whose value is the label of its segment.

use std::ops::Range;

use engine::batch::{BatchBuilder, Batches, ControlRecordType, EndTransactionMarker, MAX_DECOMPRESSED_BYTES};
use engine::format::epoch_cache::EpochEntry;
use engine::producers::producer_snapshot;
use reactor::sim::{self, Outcome, SimConfig, SimDisk};
use types::{LeaderEpoch, Offset, ProducerEpoch, ProducerId, Sequence, Timestamp};

use crate::bucket::simulated::SimulatedBucket;
use crate::catalog::Catalog;
use crate::format::backup::SavedRecords::{self, Compacted, Tiered};
use crate::format::{Indexes, Manifest, ObjectName, PartitionFolder, RandomId, Writer};
use crate::rebuild::{Damage, examine, restore};
use crate::verify::Inventory;

fn run(test: impl AsyncFnOnce(Catalog)) {
    let store = async move {
        let store = SimulatedBucket::new(1);
        test(Catalog::new(store.connect(0), PartitionFolder::at("t/0"))).await;
    };
    assert_eq!(
        sim::run(&SimDisk::new(), SimConfig::new(1), store).unwrap(),
        Outcome::Done(())
    );
}

/// Uploads the batches of a segment without indexes. `content` has a letter for each offset: `r` is a record, `t` one in a transaction,
/// `a` and `c` are its markers, and compaction has removed `-`.
async fn upload(catalog: &Catalog, base: i64, epoch: i32, label: &str, content: &str) -> ObjectName {
    let mut bytes = Vec::new();
    for (offset, letter) in (base..).zip(content.chars()).filter(|(_, letter)| *letter != '-') {
        let mut batch = BatchBuilder::new(Offset(offset)).leader_epoch(LeaderEpoch(epoch));
        let of_producer = |batch: BatchBuilder, sequence| {
            batch
                .producer(ProducerId(7), ProducerEpoch(0), sequence)
                .transactional()
        };
        if let 'a' | 'c' = letter {
            let kind = if letter == 'a' {
                ControlRecordType::Abort
            } else {
                ControlRecordType::Commit
            };
            batch = of_producer(batch, Sequence::NONE).control();
            batch.append(
                Timestamp(5),
                Some(&kind.key()),
                Some(&EndTransactionMarker { coordinator_epoch: 0 }.value()),
            );
        } else {
            batch = if letter == 't' {
                of_producer(batch, Sequence(0))
            } else {
                batch
            };
            batch.append(Timestamp(5), None, Some(label.as_bytes()));
        }
        bytes.extend(batch.build().unwrap());
    }
    let name = ObjectName {
        base_offset: Offset(base),
        writer: Writer {
            generation: 0,
            leader_epoch: LeaderEpoch(epoch),
        },
        random: RandomId(reactor::random_u64()),
    };
    catalog
        .bucket
        .put(&catalog.folder.segment(name), bytes.into())
        .await
        .unwrap();
    name
}

/// Restores the partition, and checks that it is sound then.
async fn restored(catalog: &Catalog, records: SavedRecords, generation: u64) -> (Manifest, Damage) {
    let (manifest, damage) = restore(catalog, records, generation).await.unwrap();
    let inventory = Inventory::of(catalog.bucket.list("").await.unwrap());
    assert_eq!(
        inventory.verify(&catalog.bucket, &|_| {}).await.unwrap().faults,
        []
    );
    assert!(
        !examine(catalog, records)
            .await
            .unwrap()
            .unwrap()
            .damage
            .needs_repair()
    );
    (manifest, damage)
}

/// For each batch of the list: its offset, and its label, `a` or `c` for a marker, or `_` if it is empty.
async fn content(catalog: &Catalog, manifest: &Manifest) -> String {
    let mut words = Vec::new();
    for entry in catalog.entries(manifest).await.unwrap() {
        let bytes = catalog
            .bucket
            .get(&catalog.folder.segment(entry.name))
            .await
            .unwrap()
            .bytes;
        for batch in Batches::new(&bytes).map(Result::unwrap) {
            let records = batch.records(MAX_DECOMPRESSED_BYTES).unwrap();
            let word = match records.iter().next().map(Result::unwrap) {
                None => "_",
                Some(record) if record.key == Some(&ControlRecordType::Abort.key()[..]) => "a",
                Some(_) if batch.attributes().is_control() => "c",
                Some(record) => str::from_utf8(record.value.unwrap()).unwrap(),
            };
            words.push(format!("{}{word}", batch.base_offset()));
        }
    }
    words.join(" ")
}

async fn indexes(catalog: &Catalog, manifest: &Manifest, position: usize) -> Indexes {
    catalog.indexes(&manifest.entries[position]).await.unwrap()
}

/// The offsets from the first record to the marker.
fn aborted(indexes: &Indexes) -> Vec<(i64, i64)> {
    indexes
        .aborted
        .iter()
        .map(|aborted| (aborted.first_offset.0, aborted.last_offset.0))
        .collect()
}

fn lost(damage: &Damage) -> Vec<(i64, i64)> {
    damage
        .lost
        .iter()
        .map(|Range { start, end }| (start.0, end.0))
        .collect()
}

async fn remove(catalog: &Catalog, key: String) {
    catalog.bucket.delete(vec![key]).await.unwrap();
}

/// Breaks in production: aborted records are served after a restore, or a transaction stays open for ever.
#[test]
fn transactions_get_their_outcome_from_later_segments() {
    run(async |catalog| {
        for (base, content) in [(0, "rt"), (2, "tt"), (4, "at"), (6, "ct")] {
            upload(&catalog, base, 0, "x", content).await;
        }
        let (manifest, damage) = restored(&catalog, Tiered, 1).await;
        assert_eq!((lost(&damage), damage.undecided), (vec![], vec![Offset(7)]));
        let mut all = Vec::new();
        for position in 0..4 {
            all.push(indexes(&catalog, &manifest, position).await);
        }
        assert_eq!(
            Vec::from_iter(all.iter().map(aborted)),
            [[(1, 4)], [(1, 4)], [(1, 4)], [(7, 8)]]
        );
        let producers = producer_snapshot::parse(&all[3].producer_snapshot).unwrap();
        assert_eq!(producers[0].1.current_transaction_start, Some(Offset(7)));

        // Between sound neighbours, the indexes come back as they were.
        for (position, generation) in (0..3).zip(2..) {
            remove(&catalog, catalog.folder.indexes(manifest.entries[position].name)).await;
            let (again, damage) = restored(&catalog, Tiered, generation).await;
            assert_eq!((damage.faults.len(), damage.undecided.len()), (1, 0));
            assert_eq!(aborted(&indexes(&catalog, &again, position).await), [(1, 4)]);
        }
    });
}

/// Breaks in production: a consumer never sees the end of an aborted transaction, and skips the committed one after it.
#[test]
fn a_gap_has_the_markers_of_its_segment() {
    for (second, expected) in [("rarr", "0x 1x 3a 5_ 6x 7c"), ("rcrr", "0x 1x 2c 5_ 6x 7c")] {
        run(async |catalog| {
            upload(&catalog, 0, 0, "x", "tt").await;
            let name = upload(&catalog, 2, 0, "x", second).await;
            upload(&catalog, 6, 0, "x", "tc").await;
            restored(&catalog, Tiered, 1).await;
            remove(&catalog, catalog.folder.segment(name)).await;
            remove(&catalog, catalog.folder.indexes(name)).await;
            let (manifest, damage) = restored(&catalog, Tiered, 2).await;
            assert_eq!(lost(&damage), [(2, 6)]);
            assert_eq!(content(&catalog, &manifest).await, expected);
        });
    }
}

/// Breaks in production: without its manifest, a log mixes the records of two leaders, or has an offset twice.
#[test]
fn the_list_follows_the_latest_leader() {
    run(async |catalog| {
        upload(&catalog, 0, 1, "x", "rr").await;
        upload(&catalog, 2, 2, "y", "rr").await;
        restored(&catalog, Tiered, 1).await;
        // A deposed leader has not committed these.
        upload(&catalog, 2, 1, "x", "rr").await;
        upload(&catalog, 4, 1, "x", "rr").await;
        remove(&catalog, catalog.folder.manifest()).await;
        let (manifest, damage) = restored(&catalog, Tiered, 2).await;
        assert_eq!(content(&catalog, &manifest).await, "0x 1x 2y 3y");
        assert!(damage.is_manifest_lost && damage.lost.is_empty());
        let epoch = |epoch, start| {
            EpochEntry {
                epoch: LeaderEpoch(epoch),
                start_offset: Offset(start),
            }
            .into()
        };
        assert_eq!(manifest.leader_epochs, [epoch(1, 0), epoch(2, 2)]);
    });
}

/// Breaks in production: keys or the end of the log are lost, because its new copy was not complete.
#[test]
fn the_earlier_copy_of_a_compacted_log_comes_first() {
    run(async |catalog| {
        upload(&catalog, 0, 0, "x", "rr").await;
        upload(&catalog, 2, 0, "x", "rrrr").await;
        upload(&catalog, 0, 0, "y", "-r-r").await;
        let (manifest, damage) = restored(&catalog, Compacted, 1).await;
        assert_eq!(content(&catalog, &manifest).await, "0x 1x 2x 3x 4x 5x");
        assert!(manifest.compacted_to.is_some() && damage.lost.is_empty());
    });
}

/// Breaks in production: one bad batch stops the download of a compacted log for ever.
#[test]
fn any_changed_byte_of_a_compacted_segment_leaves_a_sound_list() {
    run(async |catalog| {
        let name = upload(&catalog, 0, 3, "x", "rrr").await;
        let (sound, _) = restored(&catalog, Compacted, 1).await;
        let key = catalog.folder.segment(name);
        let bytes = catalog.bucket.get(&key).await.unwrap().bytes;
        for position in bytes.len() / 3..bytes.len() / 3 * 2 {
            let mut changed = bytes.to_vec();
            changed[position] ^= 0x40;
            catalog.bucket.put(&key, changed.into()).await.unwrap();
            catalog
                .bucket
                .put(&catalog.folder.manifest(), sound.encode())
                .await
                .unwrap();
            let (manifest, damage) = restored(&catalog, Compacted, 2).await;
            let expected = match lost(&damage)[..] {
                [] => "0x 1x 2x",
                [(1, 2)] => "0x 1_ 2x",
                [(1, 3)] => "0x 2_",
                _ => panic!("byte {position}: {damage:?}"),
            };
            assert_eq!(
                (content(&catalog, &manifest).await.as_str(), damage.faults.len()),
                (expected, 1)
            );
        }
    });
}

/// Breaks in production: a lost page costs its 256 intact segments.
#[test]
fn a_page_is_rebuilt() {
    run(async |catalog| {
        for base in 0..260 {
            upload(&catalog, base, 0, "x", "r").await;
        }
        let (sound, _) = restored(&catalog, Tiered, 1).await;
        remove(&catalog, catalog.folder.page(sound.pages[0].name)).await;
        let (manifest, damage) = restored(&catalog, Tiered, 2).await;
        assert_eq!((damage.faults.len(), manifest.pages.len()), (1, 1));
        let names = |entries: Vec<crate::format::Entry>| {
            Vec::from_iter(entries.iter().map(|entry| entry.base_offset.0))
        };
        assert_eq!(
            names(catalog.entries(&manifest).await.unwrap()),
            Vec::from_iter(0..260)
        );
        assert!(damage.lost.is_empty());
    });
}
