//! TCP connections over both drivers.

mod common;

use std::cell::Cell;
use std::io::ErrorKind;
use std::rc::Rc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use common::{any_port, assert_same, drain, pair, pattern, piece};
use reactor::{BackendChoice, Listener, SendChunk, Socket, sleep, spawn, timeout};

async fn echo(socket: Socket) {
    let mut buf = BytesMut::new();
    while socket.recv(&mut buf).await.expect("recv") > 0 {
        socket
            .send(vec![SendChunk::Bytes(buf.split().freeze())])
            .await
            .expect("send");
    }
}

on_both! {
    /// Breaks in production: a starting broker holds its clients, or another process takes its port meanwhile.
    async fn a_reserved_port_refuses_connections_and_other_listeners() {
        let mut address = any_port();
        // The second round finds the first one's connection in TIME_WAIT.
        for _ in 0..2 {
            let mut listener = Listener::reserve(address).expect("free");
            address = listener.local_addr();
            let refusal = Socket::connect(address).await.err().map(|error| error.kind());
            assert_eq!(refusal, Some(ErrorKind::ConnectionRefused));
            assert_eq!(Listener::reserve(address).err().map(|error| error.kind()), Some(ErrorKind::AddrInUse));
            listener.listen().expect("listens");
            let client = Socket::connect(address).await.expect("connects");
            drop(listener.accept().await.expect("accepts"));
            assert_eq!(client.recv(&mut BytesMut::new()).await.expect("its end"), 0);
        }
    }
}

on_both! {
    /// Pipelined requests must arrive complete and in order.
    async fn echo_pipelined() {
        let (client, server) = pair().await;
        spawn(echo(server)).detach();
        let sent = pattern(128 * 5_000);
        let writer = spawn({
            let (client, sent) = (client.clone(), sent.clone());
            async move {
                for at in (0..sent.len()).step_by(128) {
                    client.send(vec![SendChunk::Bytes(sent.slice(at..at + 128))]).await.expect("send");
                }
            }
        });
        let mut got = BytesMut::new();
        while got.len() < sent.len() {
            assert!(client.recv(&mut got).await.expect("recv") > 0);
        }
        writer.await;
        assert_same(&got, &sent);
    }
}

on_both! {
    /// A thousand parallel clients are all accepted and served, and none gets another client's bytes.
    async fn thousand_connections() {
        // Both drivers run in this process, each with both ends of its connections.
        let limit = reactor::raise_file_limit().expect("the limit of open files");
        if limit < 5000 {
            return reactor::skip_test(format!("ulimit -Hn is {limit}"));
        }
        let listener = Listener::bind(any_port()).expect("bind");
        let address = listener.local_addr();
        let acceptor = spawn(async move {
            for _ in 0..1000 {
                let (socket, _) = listener.accept().await.expect("accept");
                spawn(echo(socket.attach().expect("attach"))).detach();
            }
        });
        let clients: Vec<_> = (0..1000u32).map(|i| spawn(async move {
            let client = Socket::connect(address).await.expect("connect");
            for round in 0..3u32 {
                let word = (i * 7 + round).to_be_bytes();
                client.send(vec![SendChunk::Bytes(Bytes::copy_from_slice(&word))]).await.expect("send");
                let mut got = BytesMut::new();
                client.recv_exact(&mut got, 4).await.expect("recv");
                assert_eq!(got[..], word);
            }
        })).collect();
        acceptor.await;
        for client in clients {
            client.await;
        }
    }
}

on_both! {
    /// A consumer that stops reading must stop the sender. Otherwise it could fill the broker's memory.
    async fn a_slow_reader_blocks_the_sender() {
        let (client, server) = pair().await;
        let megabyte = pattern(1 << 20);
        let sent = Rc::new(Cell::new(0));
        let sender = spawn({
            let (sent, megabyte) = (sent.clone(), megabyte.clone());
            async move {
                for _ in 0..64 {
                    server.send(piece(&megabyte)).await.expect("send");
                    sent.set(sent.get() + 1);
                }
                server.shutdown();
            }
        });
        let mut got = BytesMut::new();
        client.recv(&mut got).await.expect("recv"); // starts the multishot receive
        let mut before = u32::MAX;
        while before != sent.get() {
            before = sent.get();
            sleep(Duration::from_millis(50)).await;
        }
        assert!(sent.get() < 64, "64 MiB went to a peer that had read {} bytes", got.len());
        got.extend_from_slice(&drain(&client).await);
        sender.await;
        assert_eq!(got.len(), 64 << 20);
        for part in got.chunks(1 << 20) {
            assert_same(part, &megabyte);
        }
    }
}

on_both! {
    /// A large produce request: small receives for the header, a direct receive for the body, then the next request.
    async fn exact_receives_large_and_small() {
        let (client, server) = pair().await;
        let sent = pattern(3 * (1 << 20) + 12_345);
        let writer = spawn({
            let sent = sent.clone();
            async move {
                let mut at = 0;
                for step in (1..).map(|i| (i * 7919) % 50_021 + 1) {
                    let end = (at + step).min(sent.len());
                    client.send(vec![SendChunk::Bytes(sent.slice(at..end))]).await.expect("send");
                    at = end;
                    if at == sent.len() {
                        break;
                    }
                    if step % 3 == 0 {
                        reactor::yield_now().await;
                    }
                }
                client.shutdown();
            }
        });
        let mut got = BytesMut::new();
        for n in [4, 100, 1_500_000, 4, 32 * 1024, 33 * 1024, 1_100_000, 0, 1] {
            let before = got.len();
            server.recv_exact(&mut got, n).await.expect("recv_exact");
            assert_eq!(got.len(), before + n);
        }
        let left = sent.len() - got.len();
        let before = got.len();
        let error = server.recv_exact(&mut got, left + 1).await.expect_err("one byte too many");
        assert_eq!(error.kind(), std::io::ErrorKind::UnexpectedEof);
        assert_eq!(got.len(), before + left);
        writer.await;
        assert_same(&got, &sent);
    }
}

on_both! {
    /// A receive that a timeout drops may already hold bytes from the kernel. Losing them would shift the stream.
    async fn dropped_receives_lose_nothing() {
        let (client, server) = pair().await;
        let sent = pattern(6 << 20);
        let writer = spawn({
            let sent = sent.clone();
            async move {
                for (i, at) in (0..sent.len()).step_by(60_000).enumerate() {
                    let end = (at + 60_000).min(sent.len());
                    client.send(vec![SendChunk::Bytes(sent.slice(at..end))]).await.expect("send");
                    if i % 3 == 0 {
                        sleep(Duration::from_micros(200)).await;
                    }
                }
                client.shutdown();
            }
        });
        let mut got = BytesMut::new();
        let mut dropped = 0;
        for round in 0u64.. {
            let recv_timeout = Duration::from_micros(round * 37 % 300);
            let left = sent.len() - got.len();
            if left == 0 {
                break;
            }
            let ended = if round % 2 == 0 {
                timeout(recv_timeout, server.recv_exact(&mut got, left.min(300_000))).await.is_ok()
            } else {
                timeout(recv_timeout, server.recv(&mut got)).await.is_ok()
            };
            dropped += u32::from(!ended);
        }
        assert!(dropped > 0, "no receive was dropped: the test has tested nothing");
        assert_eq!(server.recv(&mut got).await.expect("recv"), 0);
        writer.await;
        assert_same(&got, &sent);
    }
}

on_both! {
    /// Breaks in production: a slow consumer gets zeros, because retention has deleted the segment that waits in its socket.
    async fn sent_pages_outlast_the_removal_of_their_file() {
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a directory");
        let (path, content) = (dir.path().join("log"), pattern((9 << 20) + 100));
        std::fs::write(&path, &content).expect("write");
        let file = reactor::File::open(&path, reactor::OpenMode::Read).expect("open");
        let (client, server) = pair().await;
        // A removal in pieces of 8 MiB from the end would truncate the file within this slice.
        let (offset, len) = (1 << 20, 32 << 10);
        let slice = SendChunk::File { file, offset, len, inspector: reactor::Inspector::NONE };
        server.send(vec![slice]).await.expect("send");
        server.shutdown();
        reactor::remove_gently(path).await.expect("remove");
        assert_same(&drain(&client).await, &content[offset as usize..][..len as usize]);
    }
}

on_both! {
    /// A fetch response with header, file slices and trailer, to a consumer that reads in small steps.
    async fn files_are_sent_whole_to_a_slow_reader() {
        let dir = tempfile::tempdir().expect("a directory");
        let file = reactor::File::open(&dir.path().join("log"), reactor::OpenMode::CreateNew).expect("open");
        let content = pattern(5 << 20);
        file.write_all_at(&content, 0).expect("write");
        let (client, server) = pair().await;
        let sender = spawn(async move {
            let slice = |offset, len| SendChunk::File { file: file.clone(), offset, len, inspector: reactor::Inspector::NONE };
            server.send(vec![
                SendChunk::Bytes(Bytes::from_static(b"head")),
                slice(123, 3 << 20),
                slice(7, 0),
                SendChunk::Bytes(Bytes::new()),
                slice(0, 1),
                SendChunk::Bytes(Bytes::from_static(b"tail")),
            ]).await.expect("send");
            let beyond = vec![slice((5 << 20) - 10, 11)];
            let error = server.send(beyond).await.expect_err("the file is one byte short");
            assert_eq!(error.kind(), std::io::ErrorKind::UnexpectedEof);
            server.shutdown();
        });
        let mut got = BytesMut::new();
        for _ in 0..20 {
            client.recv_exact(&mut got, 40_000).await.expect("recv");
            sleep(Duration::from_millis(1)).await;
        }
        got.extend_from_slice(&drain(&client).await);
        sender.await;
        let mut want = BytesMut::from(&b"head"[..]);
        want.extend_from_slice(&content[123..123 + (3 << 20)]);
        want.extend_from_slice(&content[..1]);
        want.extend_from_slice(b"tail");
        want.extend_from_slice(&content[(5 << 20) - 10..]);
        assert_same(&got, &want);
    }
}

on_both! {
    /// More pieces than one system call accepts, with empty and large pieces among them.
    async fn many_pieces_are_gathered_in_order() {
        let (client, server) = pair().await;
        let all = pattern(2 << 20);
        let mut pieces = Vec::new();
        let mut at = 0;
        for i in 0.. {
            let len = if i % 50 == 7 { 300_000 } else { i % 11 * 13 };
            let end = (at + len).min(all.len());
            pieces.push(SendChunk::Bytes(all.slice(at..end)));
            at = end;
            if at == all.len() {
                break;
            }
        }
        let sender = spawn(async move {
            client.send(Vec::new()).await.expect("nothing is sent at once");
            client.send(pieces).await.expect("send");
            client.shutdown();
        });
        assert_same(&drain(&server).await, &all);
        sender.await;
    }
}

on_both! {
    /// Closing a connection from another task must end its reader and its writer. Otherwise both tasks would leak.
    async fn shutdown_wakes_both_directions() {
        let (client, server) = pair().await;
        let reader = spawn({
            let server = server.clone();
            async move { server.recv(&mut BytesMut::new()).await }
        });
        let exact = spawn({
            let client = client.clone();
            async move { client.recv_exact(&mut BytesMut::new(), 1 << 20).await }
        });
        let writer = spawn({
            let server = server.clone();
            async move {
                let megabyte = pattern(1 << 20);
                loop {
                    if let Err(e) = server.send(piece(&megabyte)).await {
                        return e;
                    }
                }
            }
        });
        // the client's receive ends after its megabyte; then nobody reads, and the writer blocks
        exact.await.expect("the megabyte");
        sleep(Duration::from_millis(20)).await;
        assert!(!reader.is_finished() && !writer.is_finished());
        server.shutdown();
        assert_eq!(reader.await.expect("the end of the stream"), 0);
        let _ = writer.await;
    }
}

on_both! {
    /// A disconnected client causes an error for its connection, not a signal for the process.
    async fn sending_to_a_closed_peer_fails() {
        let (client, server) = pair().await;
        drop(client);
        assert_eq!(server.recv(&mut BytesMut::new()).await.expect("the end"), 0);
        let megabyte = pattern(1 << 20);
        let mut ended = false;
        for _ in 0..100 {
            if server.send(piece(&megabyte)).await.is_err() {
                ended = true;
                break;
            }
        }
        assert!(ended);
    }
}

on_both! {
    /// A dropped socket must close even during a receive in the kernel. Otherwise descriptors leak.
    async fn dropped_sockets_close() {
        let listener = Listener::bind(any_port()).expect("bind");
        for _ in 0..200 {
            let client = Socket::connect(listener.local_addr()).await.expect("connect");
            let (server, _) = listener.accept().await.expect("accept");
            let server = server.attach().expect("attach");
            let reader = spawn({
                let server = server.clone();
                async move { server.recv(&mut BytesMut::new()).await }
            });
            reactor::yield_now().await;
            reader.abort();
            drop(server);
            assert_eq!(client.recv(&mut BytesMut::new()).await.expect("the end"), 0);
        }
        drop(listener);
        while reactor::metrics().operations > 1 {
            sleep(Duration::from_millis(1)).await; // the last requests complete, except the poll of the bell
        }
    }
}

on_both! {
    async fn a_second_receive_or_send_at_once_is_refused() {
        let (client, _server) = pair().await;
        let first = spawn({
            let client = client.clone();
            async move { client.recv(&mut BytesMut::new()).await }
        });
        reactor::yield_now().await;
        let second = client.recv(&mut BytesMut::new()).await.expect_err("one at a time");
        assert_eq!(second.kind(), std::io::ErrorKind::ResourceBusy);
        first.abort();
        let again = timeout(Duration::from_millis(1), client.recv(&mut BytesMut::new())).await;
        assert!(again.is_err(), "the first gave its place back");
    }
}

on_both! {
    async fn connecting_to_a_closed_port_fails() {
        let address = Listener::bind(any_port()).expect("bind").local_addr();
        sleep(Duration::from_millis(10)).await;
        let error = Socket::connect(address).await.err().expect("refused");
        assert_eq!(error.kind(), std::io::ErrorKind::ConnectionRefused);
    }
}

on_both! {
    /// A reset must end a receive with an error or the end of the stream. It must never wait for ever.
    async fn a_reset_reaches_the_receiver() {
        let (client, server) = pair().await;
        server.send(piece(&pattern(10_000))).await.expect("send");
        drop(client); // unread bytes: the kernel answers with a reset
        let mut buf = BytesMut::new();
        assert!(matches!(server.recv(&mut buf).await, Ok(0) | Err(_)));
    }
}

/// 60 connections share 4 buffers, and half of them receive in the kernel without a reader. All readers must get
/// buffers, also those that a connection without a reader holds, and no byte may be lost.
#[test]
fn scarce_buffers_are_shared() {
    let config = reactor::Config {
        recv_buffer_count: 4,
        ..common::config(BackendChoice::Uring)
    };
    common::run_with(config, async {
        let sent = pattern(200_000);
        let mut pairs = Vec::new();
        for _ in 0..60 {
            let (client, server) = pair().await;
            client
                .send(vec![SendChunk::Bytes(sent.slice(..1))])
                .await
                .expect("send");
            let mut first = BytesMut::new();
            server.recv(&mut first).await.expect("recv"); // from now on the kernel receives without a reader
            pairs.push((client, server, first));
        }
        let mut tasks = Vec::new();
        let mut unread = Vec::new();
        for (i, (client, server, mut got)) in pairs.into_iter().enumerate() {
            let sent_here = sent.clone();
            tasks.push(spawn(async move {
                for at in (1..sent_here.len()).step_by(10_000) {
                    let end = (at + 10_000).min(sent_here.len());
                    client
                        .send(vec![SendChunk::Bytes(sent_here.slice(at..end))])
                        .await
                        .expect("send");
                    reactor::yield_now().await;
                }
                client.shutdown();
            }));
            if i < 30 {
                unread.push((server, got));
                continue;
            }
            let sent = sent.clone();
            tasks.push(spawn(async move {
                sleep(Duration::from_millis(5)).await; // let connections without a reader take the buffers first
                got.extend_from_slice(&drain(&server).await);
                assert_same(&got, &sent);
            }));
        }
        for task in tasks {
            task.await;
        }
        for (server, mut got) in unread {
            got.extend_from_slice(&drain(&server).await);
            assert_same(&got, &sent);
        }
        let metrics = reactor::metrics();
        assert_eq!((metrics.buffers_free, metrics.buffers_total), (4, 4));
        assert!(
            metrics.buffers_exhausted > 0,
            "the pool never ran dry: the test has tested nothing"
        );
    });
}

on_both! {
    /// The acceptor passes its sockets to other shards, so a socket must attach to another reactor.
    async fn detached_sockets_move_between_reactors() {
        let backend = match reactor::current().expect("a reactor").backend {
            reactor::Backend::Uring => BackendChoice::Uring,
            reactor::Backend::Epoll => BackendChoice::Epoll,
            reactor::Backend::Sim => unreachable!("this test runs on real machines"),
        };
        let (mut give, mut take) = reactor::mailbox::channel::<reactor::DetachedSocket>(16);
        let shard = reactor::thread(common::config(backend), move || async move {
            while let Some(socket) = take.recv().await {
                spawn(echo(socket.attach().expect("attach"))).await;
            }
        }).expect("a thread");
        let listener = Listener::bind(any_port()).expect("bind");
        for i in 0..20u8 {
            let client = Socket::connect(listener.local_addr()).await.expect("connect");
            let (socket, peer) = listener.accept().await.expect("accept");
            assert!(peer.ip().is_loopback());
            give.try_send(socket).expect("room");
            client.send(vec![SendChunk::Bytes(Bytes::copy_from_slice(&[i; 1000]))]).await.expect("send");
            let mut got = BytesMut::new();
            client.recv_exact(&mut got, 1000).await.expect("recv");
            assert_same(&got, &[i; 1000]);
        }
        drop(give);
        reactor::background(move || shard.join()).await.expect("the shard ends");
    }
}

on_both! {
    /// The last bytes and the end of the stream arrive with one event. A driver that waits for another event after a
    /// short receive would keep the connection for ever.
    async fn the_end_is_seen_behind_a_short_receive() {
        let (client, server) = pair().await;
        let mut buf = BytesMut::new();
        client.send(piece(&pattern(10))).await.expect("send");
        assert_eq!(server.recv(&mut buf).await.expect("recv"), 10);
        client.send(piece(&pattern(20))).await.expect("send");
        client.shutdown();
        assert_same(&drain(&server).await, &pattern(20));
        assert_eq!(server.recv(&mut buf).await.expect("recv"), 0);
    }
}

on_both! {
    /// Breaks in production: a client that reads slowly loses a part of an answer, or gets it twice.
    async fn a_send_continues_where_try_send_has_stopped() {
        let (client, server) = pair().await;
        let content = pattern(32 << 20);
        let sent = server.try_send(&content).expect("send");
        assert!(0 < sent && sent < content.len(), "{sent} bytes");
        reactor::yield_turn().await;
        let sent = sent + server.try_send(&content[sent..]).expect("a full socket is no error");
        let receiver = spawn(async move { drain(&client).await });
        server.send(piece(&content.slice(sent..))).await.expect("send");
        server.shutdown();
        assert_same(&receiver.await, &content);
        reactor::yield_turn().await;
        assert!(server.try_send(b"late").is_err());
    }
}
