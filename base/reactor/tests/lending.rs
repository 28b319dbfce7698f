//! Sends memory of an arena, which sockets get without a copy when several readers want it.

mod common;

use bytes::Bytes;
use common::{assert_same, drain, pair, pattern};
use reactor::{Arena, SendChunk, metrics, spawn};

/// Memory of a whole region that has been sent often enough to be lent.
async fn popular(arena: &Arena, content: &[u8]) -> Bytes {
    let mut buf = arena.take(0, content.len(), arena.region_bytes()).expect("room");
    buf.extend_from_slice(content);
    let bytes = buf.into_bytes();
    let (client, server) = pair().await;
    let receiver = spawn(async move { drain(&client).await });
    server
        .send(vec![SendChunk::Bytes(bytes.clone()); 2])
        .await
        .expect("sent");
    drop(server);
    assert_same(&receiver.await, &content.repeat(2));
    bytes
}

on_both! {
    /// Breaks in production: a slow consumer gets the records of another topic, which were written to the same memory.
    async fn a_late_reader_gets_the_bytes_that_were_sent() {
        const BYTES: usize = 32 << 10; // fits into the buffers of a socket
        let arena = Arena::new(BYTES, BYTES);
        let bytes = popular(&arena, &[1; BYTES]).await;
        let (client, server) = pair().await;
        server.send(vec![SendChunk::Bytes(bytes)]).await.expect("sent");
        drop(server);
        assert!(metrics().lent_bytes >= BYTES as u64);
        let mut next = arena.take(0, BYTES, BYTES as u64).expect("room");
        next.extend_from_slice(&[2; BYTES]);
        assert_same(&drain(&client).await, &[1; BYTES]);
    }
}

on_both! {
    /// Breaks in production: a backlog is copied to its only reader, or each region is replaced after one reader.
    async fn a_class_for_first_readers_is_lent_from_its_second_send_on() {
        const BYTES: usize = 32 << 10;
        let arena = Arena::new(8 << 20, 8 << 20);
        arena.lend_to_first_reader(1);
        for (class, lent_bytes) in [(0, 0), (1, BYTES as u64)] {
            // The sends begin in another span of addresses than their region.
            let _front = arena.take(class, 5 << 20, u64::MAX);
            for content in [vec![1; BYTES], vec![2; BYTES]] {
                let mut buf = arena.take(class, BYTES, u64::MAX).expect("room");
                buf.extend_from_slice(&content);
                let (client, server) = pair().await;
                server.send(vec![SendChunk::Bytes(buf.into_bytes())]).await.expect("sent");
                drop(server);
                assert_same(&drain(&client).await, &content);
            }
            assert_eq!(metrics().lent_bytes, lent_bytes);
        }
    }
}

on_both! {
    /// Breaks in production: a full or closed socket leaves bytes in the reactor's pipe, and the next client gets them.
    async fn clients_with_full_sockets_get_only_their_own_bytes() {
        const BYTES: usize = 1 << 20;
        let arena = Arena::new(BYTES, BYTES);
        let bytes = popular(&arena, &pattern(BYTES)).await;
        let mut clients = Vec::new();
        for number in 0..3 {
            let parts: Vec<Bytes> = (0..20)
                .flat_map(|at| [Bytes::from(vec![number; 30]), bytes.slice(at * 1001..), bytes.slice(..at)])
                .collect();
            let (client, server) = pair().await;
            let expected = parts.concat();
            let pieces = parts.into_iter().map(SendChunk::Bytes).collect();
            clients.push((client, expected, spawn(async move { server.send(pieces).await })));
        }
        let (gone, _, sending) = clients.remove(0);
        drop(gone);
        assert!(sending.await.is_err());
        for (client, expected, sending) in clients {
            assert_same(&drain(&client).await, &expected);
            sending.await.expect("sent");
        }
        assert!(metrics().lent_bytes > 20 * BYTES as u64);
    }
}
