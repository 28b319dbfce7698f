//! Brokers of a cluster prove to each other that they know its secret, before any other request on a connection.
//!
//! ```text
//! client  -> its nonce
//! server  <- its nonce, its proof
//! client  -> its proof
//! server  <- nothing but a header: accepted. Otherwise it closes the connection
//! ```
//! A proof is an HMAC of both nonces under the secret, and names its side. So nobody can send a proof back to its sender, or
//! use it again. It protects no later byte: on a network that others can change, connections between brokers need TLS.
//!
//! The frames are Kafka's, with an API key that Kafka does not use. A broker of an earlier version closes the connection.

use std::cell::Cell;
use std::io;

use bytes::{BufMut, Bytes, BytesMut};
use reactor::SendChunk;
use ring::hmac;

use crate::transport::Transport;

/// API key of both requests.
pub const MEMBER_PROOF: i16 = 32_001;

/// Whether a frame, without its length, is such a request.
pub fn is_member_proof(frame: &[u8]) -> bool {
    frame.starts_with(&MEMBER_PROOF.to_be_bytes())
}

/// Length of a secret.
pub const SECRET_BYTES: usize = 32;
const NONCE_BYTES: usize = 32;
const PROOF_BYTES: usize = 32;

type Nonce = [u8; NONCE_BYTES];

/// The secret that an operator's text stands for.
pub fn secret_of(text: &str) -> [u8; SECRET_BYTES] {
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    let mut secret = [0; SECRET_BYTES];
    secret.copy_from_slice(digest.as_ref());
    secret
}

#[derive(Clone, Copy)]
enum Side {
    Client,
    Server,
}

/// What one side signs.
fn signed(side: Side, client: &Nonce, server: &Nonce) -> Vec<u8> {
    let name: &[u8] = match side {
        Side::Client => b"ringlog client",
        Side::Server => b"ringlog server",
    };
    [name, client, server].concat()
}

fn proof(secret: &[u8; SECRET_BYTES], side: Side, client: &Nonce, server: &Nonce) -> hmac::Tag {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
    hmac::sign(&key, &signed(side, client, server))
}

/// Compares in constant time.
fn is_proof(secret: &[u8; SECRET_BYTES], side: Side, client: &Nonce, server: &Nonce, proof: &[u8]) -> bool {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
    hmac::verify(&key, &signed(side, client, server), proof).is_ok()
}

pub fn new_nonce() -> [u8; NONCE_BYTES] {
    reactor::random_bytes()
}

/// The client's half, on a connection without other requests.
///
/// # Errors
/// `PermissionDenied` if the server does not know the secret. If it does not accept ours, or has an earlier version, it
/// closes the connection.
pub async fn prove(transport: &Transport, secret: &[u8; SECRET_BYTES]) -> io::Result<()> {
    let client = new_nonce();
    let answer = ask(transport, 0, &client, NONCE_BYTES + PROOF_BYTES).await?;
    let (server, its_proof) = answer
        .split_first_chunk::<NONCE_BYTES>()
        .ok_or(io::ErrorKind::InvalidData)?;
    if !is_proof(secret, Side::Server, &client, server, its_proof) {
        return Err(io::Error::new(
            io::ErrorKind::PermissionDenied,
            "it has another secret: is ringlog.cluster.secret the same on all brokers?",
        ));
    }
    let ours = proof(secret, Side::Client, &client, server);
    ask(transport, 1, ours.as_ref(), 0).await.map(drop)
}

/// Sends one request, and returns its answer of exactly `expected` bytes.
async fn ask(transport: &Transport, number: i32, body: &[u8], expected: usize) -> io::Result<BytesMut> {
    let mut frame = BytesMut::with_capacity(14 + body.len());
    frame.put_i32(10 + body.len() as i32);
    frame.put_i16(MEMBER_PROOF);
    frame.put_i16(0); // version
    frame.put_i32(number);
    frame.put_i16(-1); // no client id
    frame.put_slice(body);
    transport.send(vec![SendChunk::Bytes(frame.freeze())]).await?;
    let mut answer = BytesMut::new();
    transport.recv_exact(&mut answer, 8 + expected).await?;
    let header = answer.split_to(8);
    let mut wanted = BytesMut::with_capacity(8);
    wanted.put_i32(4 + expected as i32);
    wanted.put_i32(number);
    match header == wanted {
        true => Ok(answer),
        false => Err(io::ErrorKind::InvalidData.into()),
    }
}

/// The server's half, for one connection.
#[derive(Debug, Default)]
pub struct ProofServer {
    /// Of the client and of the server, after the first request.
    nonces: Cell<Option<(Nonce, Nonce)>>,
}

/// The server's decision about a request.
#[derive(Debug, PartialEq, Eq)]
pub enum Judged {
    /// The answer. The next request must bring the proof.
    Begun(Bytes),
    /// The client belongs to the cluster.
    Proven(Bytes),
    Refused(&'static str),
}

impl ProofServer {
    /// `nonce` is a new one. Without `secret`, this broker knows none.
    pub fn judge(
        &self,
        secret: Option<&[u8; SECRET_BYTES]>,
        correlation_id: i32,
        body: &[u8],
        nonce: Nonce,
    ) -> Judged {
        let Some(secret) = secret else {
            return Judged::Refused("this broker has no secret of its cluster");
        };
        match self.nonces.take() {
            None => {
                let Ok(client) = Nonce::try_from(body) else {
                    return Judged::Refused("it begins to prove its membership with a wrong length");
                };
                self.nonces.set(Some((client, nonce)));
                let ours = proof(secret, Side::Server, &client, &nonce);
                Judged::Begun(answer(correlation_id, &[&nonce, ours.as_ref()].concat()))
            }
            Some((client, server)) if is_proof(secret, Side::Client, &client, &server, body) => {
                Judged::Proven(answer(correlation_id, &[]))
            }
            Some(_) => Judged::Refused("it does not know the secret of this cluster"),
        }
    }
}

fn answer(correlation_id: i32, body: &[u8]) -> Bytes {
    let mut frame = BytesMut::with_capacity(8 + body.len());
    frame.put_i32(4 + body.len() as i32);
    frame.put_i32(correlation_id);
    frame.put_slice(body);
    frame.freeze()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECRET: [u8; SECRET_BYTES] = [7; SECRET_BYTES];
    const CLIENT: Nonce = [1; NONCE_BYTES];
    const SERVER: Nonce = [2; NONCE_BYTES];

    fn begun(server: &ProofServer) -> Bytes {
        match server.judge(Some(&SECRET), 5, &CLIENT, SERVER) {
            Judged::Begun(answer) => answer,
            other => panic!("{other:?}"),
        }
    }

    #[test]
    fn only_who_knows_the_secret_is_a_member() {
        let server = ProofServer::default();
        let answer = begun(&server);
        assert_eq!(answer[..8], [0, 0, 0, 68, 0, 0, 0, 5]);
        assert!(is_proof(&SECRET, Side::Server, &CLIENT, &SERVER, &answer[40..]));
        let good = proof(&SECRET, Side::Client, &CLIENT, &SERVER);
        let accepted = server.judge(Some(&SECRET), 6, good.as_ref(), SERVER);
        assert_eq!(
            accepted,
            Judged::Proven(Bytes::from_static(&[0, 0, 0, 4, 0, 0, 0, 6]))
        );

        let foreign = proof(&[8; SECRET_BYTES], Side::Client, &CLIENT, &SERVER);
        // the server's own proof, sent back
        let reflected = &answer[40..];
        for wrong in [foreign.as_ref(), reflected, &[][..], &good.as_ref()[..31]] {
            let server = ProofServer::default();
            begun(&server);
            assert!(matches!(
                server.judge(Some(&SECRET), 6, wrong, SERVER),
                Judged::Refused(_)
            ));
        }
    }

    #[test]
    fn a_proof_counts_once() {
        // Whoever has recorded a connection could use it again.
        let good = proof(&SECRET, Side::Client, &CLIENT, &SERVER);
        let server = ProofServer::default();
        assert!(matches!(
            server.judge(Some(&SECRET), 0, &CLIENT, [3; NONCE_BYTES]),
            Judged::Begun(_)
        ));
        assert!(matches!(
            server.judge(Some(&SECRET), 1, good.as_ref(), SERVER),
            Judged::Refused(_)
        ));
        assert!(matches!(
            server.judge(None, 0, &CLIENT, SERVER),
            Judged::Refused(_)
        ));
    }
}
