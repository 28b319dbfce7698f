//! The ring begins with a small file, and grows by files of the configured size.

use engine::journal::JournalConfig;
use engine::journal::format::file_name;
use engine::log::LogConfig;

use super::support::*;

const MIB: u64 = 1 << 20;

fn large_journal() -> JournalConfig {
    JournalConfig {
        file_bytes: 16 * MIB,
        segment_min_batch_bytes: 1 << 20,
        large_batch_bytes: 1 << 20,
        behind_min_waiting_bytes: u64::MAX,
        group_bytes_max: 1 << 20,
        ..lazy_journal()
    }
}

fn file_mib(directory: &Directory) -> Vec<u64> {
    let mut sizes = Vec::from_iter(journal_file_sizes(directory).iter().map(|bytes| bytes / MIB));
    sizes.sort_unstable();
    sizes
}

/// Breaks in production: the first producer waits for 32 MiB of zeros on each shard, or each start writes them again.
#[test]
fn a_journal_with_few_records_keeps_its_small_file() {
    run(async {
        let directory = Directory::new();
        for _ in 0..2 {
            let journal = directory.journal_with(large_journal()).await;
            let log = directory.log("t", config(), &journal).await;
            produce(&log, batch(1, 100, None)).await;
            log.close().await.unwrap();
            journal.close().await.unwrap();
            assert_eq!(file_mib(&directory), [4]);
            assert!(
                directory
                    .path()
                    .join("ringlog-journal/shard-0")
                    .join(file_name(0))
                    .exists()
            );
        }
    });
}

#[test]
fn a_replay_reads_files_of_both_sizes() {
    run(async {
        let directory = Directory::new();
        let journal = directory.journal_with(large_journal()).await;
        let one_segment = || LogConfig {
            segment_bytes: 1 << 30,
            ..config()
        };
        let log = directory.log("t", one_segment(), &journal).await;
        for _ in 0..200 {
            produce(&log, batch(1, 25_000, None)).await;
        }
        assert_eq!(file_mib(&directory), [4, 16]);
        let crashed = directory.crash();
        std::fs::write(crashed.dir("t").join("00000000000000000000.log"), []).unwrap();
        crashed.replay(&["t"]);
        let journal = crashed.journal_with(large_journal()).await;
        let recovered = crashed.log("t", one_segment(), &journal).await;
        recovered.set_high_watermark(recovered.end_offset());
        assert!(bytes(&recovered) == bytes(&log), "acknowledged records are lost");
        assert_eq!(file_mib(&crashed), [4, 16]);
    });
}
