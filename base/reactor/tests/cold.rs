//! Sends and reads file slices that are not in the page cache, over both drivers.

mod common;

use std::io::ErrorKind;
use std::path::Path;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use common::page_cache::{directory, evict, has_cachestat};
use common::{assert_same, drain, pair, pattern, piece};
use reactor::{
    BackendChoice, Config, File, Inspect, Inspector, OpenMode, Outgoing, SendChunk, metrics, sleep, spawn,
    timeout, yield_now,
};

const MIB: usize = 1 << 20;

#[track_caller]
fn assert_not_cached(file: &File, len: usize) {
    if !has_cachestat() {
        return reactor::skip_test("without cachestat, the reactor's probes of the page cache load pages");
    }
    let pages = (0..len as u64).step_by(4096);
    assert_eq!(pages.filter(|at| file.is_resident(*at, 1)).count(), 0);
}

fn write(path: &Path, content: &[u8]) -> File {
    let file = File::open(path, OpenMode::CreateNew).expect("open");
    file.write_all_at(content, 0).expect("write");
    file
}

fn slice(file: &File, offset: usize, len: usize) -> SendChunk {
    SendChunk::File {
        file: file.clone(),
        offset: offset as u64,
        len: len as u32,
        inspector: Inspector::NONE,
    }
}

/// Sends the pieces over a connection, and returns the received bytes.
async fn sent(pieces: Vec<SendChunk>) -> (std::io::Result<()>, BytesMut) {
    let (client, server) = pair().await;
    let receiver = spawn(async move { drain(&client).await });
    let result = server.send(pieces).await;
    drop(server);
    (result, receiver.await)
}

fn with_budget(bytes: usize, test: impl AsyncFn()) {
    for backend in [BackendChoice::Uring, BackendChoice::Epoll] {
        let config = Config {
            cold_read_bytes: bytes,
            ..common::config(backend)
        };
        common::run_with(config, test());
    }
}

on_both! {
    /// A reader of old data gets the same bytes as from the cache, and does not fill the cache.
    async fn cold_slices_are_sent_and_not_cached() {
        let dir = directory();
        let content = pattern(5 * MIB + 1234);
        let file = write(&dir.path().join("segment"), &content);
        evict(&dir.path().join("segment"));
        let text = Bytes::from_static(b"between");
        let pieces = vec![
            SendChunk::Bytes(text.clone()),
            slice(&file, 5, 3 * MIB),
            slice(&file, 4 * MIB - 4097, 2),
            SendChunk::Bytes(text.clone()),
            slice(&file, 4 * MIB, MIB + 1234),
            SendChunk::Bytes(text.clone()),
        ];
        let (result, got) = sent(pieces).await;
        result.expect("sent");
        let mut want = Vec::new();
        want.extend_from_slice(&text);
        want.extend_from_slice(&content[5..5 + 3 * MIB]);
        want.extend_from_slice(&content[4 * MIB - 4097..4 * MIB - 4095]);
        want.extend_from_slice(&text);
        want.extend_from_slice(&content[4 * MIB..]);
        want.extend_from_slice(&text);
        assert_same(&got, &want);
        assert_eq!(metrics().cold_bytes, (want.len() - 3 * text.len()) as u64, "each byte was read once");
        assert_not_cached(&file, content.len());
        // a removed segment stays readable through an open file
        std::fs::remove_file(dir.path().join("segment")).expect("remove");
        let (result, got) = sent(vec![slice(&file, 0, 2 * MIB)]).await;
        result.expect("sent");
        assert_same(&got, &content[..2 * MIB]);
    }
}

on_both! {
    /// Breaks in production: for a consumer with TLS, the disk reads a quarter of the bytes twice, and nothing ahead.
    async fn a_sender_that_encrypts_has_the_same_source() {
        let dir = directory();
        let content = pattern(3 * MIB);
        let [cold, hot] = ["cold", "hot"].map(|name| write(&dir.path().join(name), &content));
        evict(&dir.path().join("cold"));
        let mut outgoing = Outgoing::new([slice(&cold, 5, 3 * MIB - 5), slice(&hot, 7, MIB)].into_iter().chain(piece(&content)).collect());
        let (mut got, mut room) = (Vec::new(), Vec::new());
        while !outgoing.is_empty() {
            let take = |slices: &[std::io::IoSlice<'_>]| {
                slices.iter().for_each(|slice| got.extend_from_slice(slice));
                Ok(())
            };
            assert!(outgoing.pass_next(50_000, &mut room, take).await.expect("passed") <= 50_000);
            assert!(metrics().cold_reads >= 5, "the reads behind the first have begun");
        }
        assert_same(&got, &[&content[5..], &content[7..7 + MIB], &content[..]].concat());
        assert_eq!(metrics().cold_bytes, 3 * MIB as u64 - 5);
        assert_not_cached(&cold, content.len());
    }
}

on_both! {
    /// Breaks in production: the disk reads each byte twice for a consumer behind a slow link.
    async fn a_slow_reader_keeps_what_was_read_ahead() {
        let dir = directory();
        let file = write(&dir.path().join("segment"), &pattern(2 * MIB));
        evict(&dir.path().join("segment"));
        let mut outgoing = Outgoing::new(vec![slice(&file, 0, 2 * MIB)]);
        for number in 0..8 {
            assert_eq!(outgoing.pass_next(MIB, &mut Vec::new(), |_| Ok(())).await.expect("passed"), MIB / 4);
            sleep(Duration::from_millis(if number < 3 { 400 } else { 0 })).await;
        }
        assert_eq!(metrics().cold_reads, 8);
    }
}

on_both! {
    /// Cached data is sent from the cache, without a copy or a wait.
    async fn cached_slices_need_no_reads() {
        let dir = directory();
        let content = pattern(3 * MIB);
        let file = write(&dir.path().join("segment"), &content);
        assert!(file.is_resident(0, 3 << 20));
        file.start_writeback(0, 3 << 20).expect("start");
        file.start_writeback(0, 0).expect("start");
        let (result, got) = sent(vec![slice(&file, 77, 3 * MIB - 77)]).await;
        result.expect("sent");
        assert_same(&got, &content[77..]);
        assert_same(&file.read(0, 3 * MIB).await.expect("read"), &content);
        assert_eq!(metrics().cold_reads, 0);
        assert!(!file.is_resident(0, (3 << 20) + 1), "nothing is there past the end");
    }
}

on_both! {
    /// The end of a log can be dirty while its beginning has left the cache. The disk alone does not have all data.
    async fn partly_cached_and_dirty_slices_are_sent_correctly() {
        let dir = directory();
        let mut content = pattern(4 * MIB).to_vec();
        let file = write(&dir.path().join("segment"), &content);
        evict(&dir.path().join("segment"));
        for at in [0, 300_000, 2 * MIB - 10, 3 * MIB] {
            content[at..at + 50_000].fill(0xee);
            file.write_all_at(&content[at..at + 50_000], at as u64).expect("write");
        }
        let (result, got) = sent(vec![slice(&file, 0, 4 * MIB)]).await;
        result.expect("sent");
        assert_same(&got, &content);
        assert!(metrics().cold_reads > 0);
        assert_same(&file.read(1, 4 * MIB).await.expect("read"), &content[1..]);
    }
}

on_both! {
    /// A slice after the end of the file is an error. Bytes that do not exist are never sent.
    async fn a_slice_past_the_end_is_an_error() {
        let dir = directory();
        let content = pattern(2 * MIB + 100);
        for name in ["hot", "cold"] {
            let file = write(&dir.path().join(name), &content);
            if name == "cold" {
                evict(&dir.path().join(name));
            }
            for (offset, len) in [(0, 2 * MIB + 101), (2 * MIB, 5000), (2 * MIB + 100, 1), (8 * MIB, MIB)] {
                let (result, got) = sent(vec![slice(&file, offset, len), SendChunk::Bytes(content.clone())]).await;
                assert_eq!(result.expect_err("it is not there").kind(), ErrorKind::UnexpectedEof);
                let held = content.get(offset..).unwrap_or_default();
                assert!(got.len() <= held.len());
                assert_same(&got, &held[..got.len()]);
            }
        }
    }
}

on_both! {
    /// Recovery and coordinators read whole files. These must not evict data that consumers read now.
    async fn big_cold_reads_are_not_cached() {
        let dir = directory();
        let content = pattern(3 * MIB + 100);
        let file = write(&dir.path().join("segment"), &content);
        evict(&dir.path().join("segment"));
        assert_same(&file.read(10, 2 * MIB).await.expect("read"), &content[10..10 + 2 * MIB]);
        assert_same(&file.read(2 * MIB as u64, 8 * MIB).await.expect("read"), &content[2 * MIB..]);
        assert!(file.read(64 * MIB as u64, MIB).await.expect("read").is_empty());
        assert_not_cached(&file, content.len());
        assert_eq!(metrics().cold_reads, 3);
        assert_same(&file.read(100, 1000).await.expect("read"), &content[100..1100]);
    }
}

on_both! {
    /// A consumer with small fetches must not cause one disk read per fetch. That holds also after a pause that is
    /// longer than unused read-ahead is kept, because a reader renews its own entries before old ones expire.
    async fn small_fetches_are_served_from_few_reads() {
        let dir = directory();
        let content = pattern(4 * MIB);
        let file = write(&dir.path().join("segment"), &content);
        evict(&dir.path().join("segment"));
        let mut got = BytesMut::new();
        for part in (0..content.len()).step_by(50_000) {
            if part == 1_000_000 {
                sleep(Duration::from_millis(1_100)).await;
            }
            let len = (content.len() - part).min(50_000);
            let (result, part) = sent(vec![SendChunk::Bytes(Bytes::from_static(b"head")), slice(&file, part, len)]).await;
            result.expect("sent");
            got.extend_from_slice(&part[4..]);
        }
        assert_same(&got, &content);
        let metrics = metrics();
        assert!(metrics.cold_reads <= 20, "{} reads", metrics.cold_reads);
        assert!(metrics.cold_bytes <= 4 * MIB as u64 + 50_000, "{} bytes", metrics.cold_bytes);
        assert_not_cached(&file, content.len());
    }
}

on_both! {
    /// Breaks in production: the disk is idle while a consumer of old data gets its response, or it reads ranges twice.
    async fn the_disk_stays_ahead_of_a_sequential_reader() {
        let dir = directory();
        let content = pattern(16 * MIB);
        let file = write(&dir.path().join("segment"), &content);
        evict(&dir.path().join("segment"));
        const FETCH: usize = 1_000_000;
        for at in (0..8).map(|number| number * FETCH) {
            let (result, got) = sent(vec![slice(&file, at, FETCH)]).await;
            result.expect("sent");
            assert_same(&got, &content[at..at + FETCH]);
        }
        // A read is counted when it begins, its bytes when it ends.
        let (metrics, needed) = (metrics(), (8 * FETCH).div_ceil(MIB / 4) as u64);
        assert!((needed + 3..=needed + 18).contains(&metrics.cold_reads), "{} reads", metrics.cold_reads);
        assert!(metrics.cold_bytes <= (8 * FETCH + 4 * MIB + MIB / 4) as u64, "{} bytes", metrics.cold_bytes);
    }
}

on_both! {
    /// A follower truncates its log and copies other batches from the new leader. No client may get the old batches,
    /// even if they were read ahead.
    async fn truncated_bytes_are_not_sent() {
        let dir = directory();
        let mut content = pattern(2 * MIB).to_vec();
        let file = write(&dir.path().join("segment"), &content);
        for (i, cut) in [MIB, MIB + 100_000].into_iter().enumerate() {
            evict(&dir.path().join("segment"));
            sent(vec![slice(&file, 0, cut)]).await.0.expect("sent");
            file.set_len(cut as u64).expect("set_len");
            content[cut..].fill(i as u8);
            file.write_all_at(&content[cut..], cut as u64).expect("write");
            evict(&dir.path().join("segment"));
            let (result, got) = sent(vec![slice(&file, cut, 2 * MIB - cut)]).await;
            result.expect("sent");
            assert_same(&got, &content[cut..]);
        }
    }
}

on_both! {
    /// The last block of a segment is padded with zeros until the next batches come. A consumer that waits for them must
    /// not get zeros from read-ahead.
    async fn what_is_not_final_is_not_read_in_advance() {
        let dir = directory();
        let path = dir.path().join("segment");
        let mut content = pattern(2 * MIB).to_vec();
        content[MIB + 100..].fill(0);
        let file = write(&path, &content);
        file.set_final_bytes(MIB as u64 + 100);
        evict(&path);
        sent(vec![slice(&file, 0, MIB + 100)]).await.0.expect("sent");
        content[MIB + 100..].fill(7);
        file.write_all_at(&content[MIB + 100..], MIB as u64 + 100).expect("write");
        evict(&path);
        let (result, got) = sent(vec![slice(&file, MIB + 100, MIB - 100)]).await;
        result.expect("sent");
        assert_same(&got, &content[MIB + 100..]);
    }
}

on_both! {
    /// Many consumers disconnect after a read-ahead for each of them. Those bytes must not be kept for ever, nor block
    /// other readers.
    async fn many_short_readers_return_their_budget() {
        let dir = directory();
        let content = pattern(8 * MIB);
        let file = write(&dir.path().join("segment"), &content);
        evict(&dir.path().join("segment"));
        for at in (0..60).map(|i| i * 100_000) {
            let (result, got) = sent(vec![slice(&file, at, 10_000)]).await;
            result.expect("sent");
            assert_same(&got, &content[at..at + 10_000]);
        }
        let reads = (0..3).map(|_| spawn({
            let file = file.clone();
            async move { file.read(0, 8 * MIB).await }
        })).collect::<Vec<_>>(); // each needs half of the budget
        for read in reads {
            assert_same(&read.await.expect("read"), &content);
        }
    }
}

/// If the budget is too small for all readers, they wait for each other in order, and all get all bytes.
#[test]
fn readers_share_the_budget() {
    for budget in [4096, 2 * MIB] {
        with_budget(budget, async || {
            let dir = directory();
            let content = pattern(4 * MIB);
            let file = write(&dir.path().join("segment"), &content);
            evict(&dir.path().join("segment"));
            let readers: Vec<_> = (0..4)
                .map(|i| {
                    let file = file.clone();
                    spawn(async move { sent(vec![slice(&file, i * 1000, 3 * MIB)]).await })
                })
                .collect();
            let read = file.read(0, 4 * MIB).await.expect("read");
            assert_same(&read, &content);
            for (i, reader) in readers.into_iter().enumerate() {
                let (result, got) = reader.await;
                result.expect("sent");
                assert_same(&got, &content[i * 1000..i * 1000 + 3 * MIB]);
            }
        });
    }
}

/// A consumer that stops reading holds a part of the budget. A few of them would block all other readers of old data.
/// Cached data needs no budget.
#[test]
fn a_peer_that_does_not_read_returns_its_budget() {
    with_budget(256 * 1024, async || {
        let dir = directory();
        let content = pattern(24 * MIB);
        let file = write(&dir.path().join("segment"), &content);
        let hot = write(&dir.path().join("hot"), &content[..MIB]);
        evict(&dir.path().join("segment"));
        let (lazy, server) = pair().await;
        let sending = spawn({
            let file = file.clone();
            async move { server.send(vec![slice(&file, 0, 24 * MIB)]).await }
        });
        let mut before = 0;
        while before == 0 || metrics().cold_bytes != before {
            before = metrics().cold_bytes; // until the sockets' buffers are full
            sleep(Duration::from_millis(500)).await; // longer than one read of a slow disk
        }
        assert!(
            !sending.is_finished(),
            "the sockets' buffers hold less than 24 MiB"
        );
        let (result, got) = sent(vec![slice(&hot, 0, MIB)]).await;
        result.expect("sent");
        assert_same(&got, &content[..MIB]);
        assert_eq!(metrics().cold_given_up, 0, "nobody has waited");
        let (result, got) = sent(vec![slice(&file, MIB, 2 * MIB)]).await;
        result.expect("sent");
        assert_same(&got, &content[MIB..3 * MIB]);
        assert_eq!(metrics().cold_given_up, 1);
        let mut all = BytesMut::new();
        lazy.recv_exact(&mut all, 24 * MIB).await.expect("recv");
        assert_same(&all, &content);
        sending.await.expect("sent");
    });
}

/// Connections that end during a read return their budget. Otherwise the last reader would wait for ever.
#[test]
fn dropped_readers_return_their_budget() {
    with_budget(MIB, async || {
        let dir = directory();
        let content = pattern(4 * MIB);
        let file = write(&dir.path().join("segment"), &content);
        evict(&dir.path().join("segment"));
        for i in 0..100u64 {
            let others: Vec<_> = (0..3)
                .map(|_| {
                    let file = file.clone();
                    spawn(async move { sent(vec![slice(&file, 100, 3 * MIB)]).await })
                })
                .collect();
            let (_peer, server) = pair().await; // does not read
            let _ = timeout(
                Duration::from_micros(i * 20),
                server.send(vec![slice(&file, 0, 4 * MIB)]),
            )
            .await;
            let _ = timeout(Duration::from_micros(i * 20), file.read(0, 4 * MIB)).await;
            others.iter().for_each(|other| other.abort());
            yield_now().await;
        }
        assert_same(&file.read(0, 4 * MIB).await.expect("read"), &content);
        let (result, got) = sent(vec![slice(&file, 0, 4 * MIB)]).await;
        result.expect("sent");
        assert_same(&got, &content);
    });
}

/// A file in memory is always cached, and its file system may reject O_DIRECT.
#[test]
fn files_in_memory_are_sent() {
    with_budget(MIB, async || {
        let dir = tempfile::tempdir_in("/dev/shm").expect("a directory");
        let content = pattern(3 * MIB);
        let file = write(&dir.path().join("segment"), &content);
        file.set_len(4 << 20).expect("set_len"); // a hole, which has no pages
        let mut want = content.to_vec();
        want.resize(4 * MIB, 0);
        let (result, got) = sent(
            vec![slice(&file, 1, 4 * MIB - 1)]
                .into_iter()
                .chain(piece(&content))
                .collect(),
        )
        .await;
        result.expect("sent");
        assert_same(&got[..4 * MIB - 1], &want[1..]);
        assert_same(&got[4 * MIB - 1..], &content);
        assert_same(&file.read(0, 4 * MIB).await.expect("read"), &want);
    });
}

on_both! {
    /// Breaks in production: the disk reads a history twice for two consumer groups that replay it together.
    async fn consumers_of_the_same_range_cost_one_read() {
        let dir = directory();
        let path = dir.path().join("segment");
        let content = pattern(32 * MIB);
        let file = write(&path, &content);
        evict(&path);
        for at in (0..32).map(|number| number * MIB) {
            for _consumer in 0..3 {
                let (result, received) = sent(vec![slice(&file, at, MIB)]).await;
                result.expect("sent");
                assert_same(&received, &content[at..at + MIB]);
            }
        }
        // The first consumer is alone at the start.
        assert!(metrics().cold_bytes <= 36 * MIB as u64, "{}", metrics().cold_bytes);
    }
}

/// Compares every `STEP`th byte with the pattern.
#[derive(Clone, Debug)]
struct Sampler {
    content: Bytes,
    wanted: u64,
}

const STEP: u64 = 5_000;

impl Inspect for Sampler {
    fn wanted(&self) -> u64 {
        self.wanted
    }

    fn inspect(&mut self, bytes: &[u8]) -> std::io::Result<()> {
        let is_equal = bytes[0] == self.content[self.wanted as usize];
        self.wanted += STEP;
        is_equal.then_some(()).ok_or(ErrorKind::InvalidData.into())
    }

    fn boxed_clone(&self) -> Box<dyn Inspect> {
        Box::new(self.clone())
    }
}

on_both! {
    /// Breaks in production: a consumer gets a whole response with a damaged offset, from the disk or from the page cache.
    async fn a_rejected_slice_never_arrives_whole() {
        let dir = directory();
        let content = Bytes::copy_from_slice(&pattern(2 * MIB));
        let last = (content.len() as u64 - 1) / STEP * STEP;
        for (number, is_cold) in [false, true].into_iter().enumerate() {
            let path = dir.path().join(number.to_string());
            let file = write(&path, &content);
            for expected in [None, Some(ErrorKind::InvalidData)] {
                if is_cold {
                    evict(&path);
                }
                let inspector = Inspector::new(Sampler { content: content.clone(), wanted: STEP });
                let len = (content.len() as u64 - STEP) as u32;
                let piece = SendChunk::File { file: file.clone(), offset: STEP, len, inspector };
                let (result, got) = sent(vec![piece]).await;
                assert_eq!(result.err().map(|error| error.kind()), expected, "cold: {is_cold}");
                assert_eq!(got.len() == len as usize, expected.is_none());
                file.write_all_at(&[!content[last as usize]], last).expect("write");
            }
        }
    }
}
