//! Brokers of a cluster prove to each other that they know its secret, before any other request on a connection.
//!
//! ```text
//! version 1                            version 0, of earlier releases
//! client  -> its nonce                 client  -> its nonce
//! server  <- its nonce                 server  <- its nonce, its proof
//! client  -> its proof                 client  -> its proof
//! server  <- its proof, or nothing     server  <- nothing. If the proof is wrong, it closes the connection
//! ```
//! A proof is an HMAC of both nonces under the secret, and names its side. So nobody can send a proof back to its sender, or
//! use it again. It protects no later byte: on a network that others can change, connections between brokers need TLS.
//!
//! Anybody with a proof can test guesses of the secret against it. So a server gives its proof only to a member, and the key is
//! stretched. Version 0 does neither, and is answered only during an upgrade, or if the secret is random. An earlier server
//! ignores the version; the length of its answer shows it. A client may always continue with that server, because the server
//! has to prove first.
//!
//! The frames are Kafka's, with an API key that Kafka does not use. A broker without secrets closes the connection.

use std::cell::Cell;
use std::io;
use std::num::NonZeroU32;
use std::sync::Mutex;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use reactor::SendChunk;
use ring::{hmac, pbkdf2};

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

/// The version in which the client proves first.
const CLIENT_FIRST: i16 = 1;
const SERVER_FIRST: i16 = 0;

/// OWASP's advice for PBKDF2 with SHA-256.
const ITERATIONS: NonZeroU32 = NonZeroU32::new(600_000).unwrap();
/// Brokers need the key before they know anything else about their cluster.
const SALT: &[u8] = b"ringlog.cluster.secret";

/// The keys of a cluster's secret.
#[derive(Clone, Copy)]
pub struct Keys<'a> {
    pub current: &'a [u8; SECRET_BYTES],
    /// A server also accepts this one, while the cluster moves to another metadata store.
    pub other: Option<&'a [u8; SECRET_BYTES]>,
    /// For version 0. `None`: that version is refused.
    pub earlier: Option<&'a [u8; SECRET_BYTES]>,
}

/// The key that an operator's text stands for. Takes about a tenth of a second.
pub fn secret_of(text: &str) -> [u8; SECRET_BYTES] {
    /// The last text's digest and key. A simulation starts thousands of brokers in one process.
    static LAST: Mutex<Option<[[u8; SECRET_BYTES]; 2]>> = Mutex::new(None);
    let (mut last, digest) = (reactor::sync::lock(&LAST), earlier_secret_of(text));
    if let Some([_, secret]) = last.filter(|[known, _]| *known == digest) {
        return secret;
    }
    let mut secret = [0; SECRET_BYTES];
    pbkdf2::derive(
        pbkdf2::PBKDF2_HMAC_SHA256,
        ITERATIONS,
        SALT,
        text.as_bytes(),
        &mut secret,
    );
    *last = Some([digest, secret]);
    secret
}

/// The key that an operator's text stands for in version 0.
pub fn earlier_secret_of(text: &str) -> [u8; SECRET_BYTES] {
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

/// The message that one side signs.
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
/// `PermissionDenied` if the server has another secret. If it has none, it closes the connection.
pub async fn prove(transport: &Transport, keys: Keys<'_>) -> io::Result<()> {
    let denied = || {
        let why = "it has another secret: is ringlog.cluster.secret the same on all brokers?";
        io::Error::new(io::ErrorKind::PermissionDenied, why)
    };
    let client = new_nonce();
    let answer = ask(transport, CLIENT_FIRST, 0, &client).await?;
    let (server, early_proof) = answer
        .split_first_chunk::<NONCE_BYTES>()
        .ok_or(io::ErrorKind::InvalidData)?;
    if early_proof.is_empty() {
        let ours = proof(keys.current, Side::Client, &client, server);
        let theirs = ask(transport, CLIENT_FIRST, 1, ours.as_ref()).await?;
        return is_proof(keys.current, Side::Server, &client, server, &theirs)
            .then_some(())
            .ok_or_else(denied);
    }
    let key = keys
        .earlier
        .filter(|key| is_proof(key, Side::Server, &client, server, early_proof));
    let ours = proof(key.ok_or_else(denied)?, Side::Client, &client, server);
    ask(transport, SERVER_FIRST, 1, ours.as_ref()).await.map(drop)
}

async fn ask(transport: &Transport, version: i16, number: i32, body: &[u8]) -> io::Result<BytesMut> {
    exchange(transport, MEMBER_PROOF, version, number, body).await
}

/// Sends one request, and returns the body of its answer.
pub(crate) async fn exchange(
    transport: &Transport,
    api_key: i16,
    version: i16,
    number: i32,
    body: &[u8],
) -> io::Result<BytesMut> {
    let mut frame = BytesMut::with_capacity(14 + body.len());
    frame.put_i32(10 + body.len() as i32);
    frame.put_i16(api_key);
    frame.put_i16(version);
    frame.put_i32(number);
    frame.put_i16(-1); // no client id
    frame.put_slice(body);
    transport.send(vec![SendChunk::Bytes(frame.freeze())]).await?;
    let mut answer = BytesMut::new();
    transport.recv_exact(&mut answer, 8).await?;
    let (length, correlation_id) = (answer.get_u32() as usize, answer.get_i32());
    if correlation_id != number || !(4..=4 + NONCE_BYTES + PROOF_BYTES).contains(&length) {
        let why = "its answer is not that of a broker without TLS";
        return Err(io::Error::new(io::ErrorKind::InvalidData, why));
    }
    if length > 4 {
        transport.recv_exact(&mut answer, length - 4).await?;
    }
    Ok(answer)
}

/// The server's half, for one connection.
#[derive(Debug, Default)]
pub struct ProofServer(Cell<Step>);

#[derive(Clone, Copy, Debug, Default)]
enum Step {
    #[default]
    Nonce,
    Proof {
        client: Nonce,
        server: Nonce,
    },
    /// A connection has one guess.
    Failed,
}

/// The server's decision about a request.
#[derive(Debug, PartialEq, Eq)]
pub enum Judged {
    /// The answer. The client is no member so far.
    Unproven(Bytes),
    /// The client belongs to the cluster.
    Proven(Bytes),
    Refused(&'static str),
}

impl ProofServer {
    /// `nonce` is a new one. Without `keys`, this broker knows no secret.
    pub fn judge(
        &self,
        keys: Option<Keys<'_>>,
        version: i16,
        correlation_id: i32,
        body: &[u8],
        nonce: Nonce,
    ) -> Judged {
        const UNKNOWN: &str = "it does not know the secret of this cluster";
        let Some(keys) = keys else {
            return Judged::Refused("this broker has no secret of its cluster");
        };
        let is_earlier = version == SERVER_FIRST;
        let Some(key) = (if is_earlier {
            keys.earlier
        } else {
            Some(keys.current)
        }) else {
            return Judged::Refused("it has an earlier version than all registered brokers");
        };
        let reply = |body: &[u8]| answer(correlation_id, body);
        match self.0.replace(Step::Failed) {
            Step::Nonce => {
                let Ok(client) = Nonce::try_from(body) else {
                    return Judged::Refused("it begins to prove its membership with a wrong length");
                };
                self.0.set(Step::Proof {
                    client,
                    server: nonce,
                });
                Judged::Unproven(match is_earlier {
                    true => reply(&[&nonce, proof(key, Side::Server, &client, &nonce).as_ref()].concat()),
                    false => reply(&nonce),
                })
            }
            Step::Proof { client, server } => {
                let mut accepted = [key].into_iter().chain(keys.other.filter(|_| !is_earlier));
                match (
                    accepted.find(|key| is_proof(key, Side::Client, &client, &server, body)),
                    is_earlier,
                ) {
                    (Some(_), true) => Judged::Proven(reply(&[])),
                    (Some(key), false) => {
                        Judged::Proven(reply(proof(key, Side::Server, &client, &server).as_ref()))
                    }
                    // An earlier client would take an empty answer for success.
                    (None, true) => Judged::Refused(UNKNOWN),
                    (None, false) => Judged::Unproven(reply(&[])),
                }
            }
            Step::Failed => Judged::Refused(UNKNOWN),
        }
    }
}

pub(crate) fn answer(correlation_id: i32, body: &[u8]) -> Bytes {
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
    const EARLIER: [u8; SECRET_BYTES] = [9; SECRET_BYTES];
    const UPGRADING: Option<Keys<'static>> = Some(Keys {
        current: &SECRET,
        other: None,
        earlier: Some(&EARLIER),
    });
    const UPGRADED: Option<Keys<'static>> = Some(Keys {
        current: &SECRET,
        other: None,
        earlier: None,
    });

    fn begun(version: i16, nonce: Nonce) -> (ProofServer, Bytes) {
        let server = ProofServer::default();
        match server.judge(UPGRADING, version, 5, &CLIENT, nonce) {
            Judged::Unproven(answer) => (server, answer),
            other => panic!("{other:?}"),
        }
    }

    /// Breaks in production: everybody who reaches the port gets something to test guesses against.
    #[test]
    fn only_a_member_gets_the_proof_of_the_server() {
        let (server, first) = begun(CLIENT_FIRST, SERVER);
        assert_eq!(first, answer(5, &SERVER));
        let good = proof(&SECRET, Side::Client, &CLIENT, &SERVER);
        let servers = proof(&SECRET, Side::Server, &CLIENT, &SERVER);
        let accepted = server.judge(UPGRADED, CLIENT_FIRST, 6, good.as_ref(), SERVER);
        assert_eq!(accepted, Judged::Proven(answer(6, servers.as_ref())));

        let unstretched = proof(&EARLIER, Side::Client, &CLIENT, &SERVER);
        for wrong in [
            unstretched.as_ref(),
            servers.as_ref(),
            &[][..],
            &good.as_ref()[..31],
        ] {
            let (server, _) = begun(CLIENT_FIRST, SERVER);
            let judge = |body: &[u8]| server.judge(UPGRADING, CLIENT_FIRST, 6, body, SERVER);
            assert_eq!(judge(wrong), Judged::Unproven(answer(6, &[])));
            assert!(
                matches!(judge(good.as_ref()), Judged::Refused(_)),
                "a second guess"
            );
        }
    }

    #[test]
    fn earlier_brokers_are_members_during_an_upgrade() {
        let (server, answer) = begun(SERVER_FIRST, SERVER);
        assert_eq!(answer[..8], [0, 0, 0, 68, 0, 0, 0, 5]);
        assert!(is_proof(&EARLIER, Side::Server, &CLIENT, &SERVER, &answer[40..]));
        let good = proof(&EARLIER, Side::Client, &CLIENT, &SERVER);
        let accepted = server.judge(UPGRADING, SERVER_FIRST, 6, good.as_ref(), SERVER);
        assert_eq!(
            accepted,
            Judged::Proven(Bytes::from_static(&[0, 0, 0, 4, 0, 0, 0, 6]))
        );

        let foreign = proof(&[8; SECRET_BYTES], Side::Client, &CLIENT, &SERVER);
        // the server's own proof, sent back
        let reflected = &answer[40..];
        for wrong in [foreign.as_ref(), reflected, &[][..], &good.as_ref()[..31]] {
            let (server, _) = begun(SERVER_FIRST, SERVER);
            assert!(matches!(
                server.judge(UPGRADING, SERVER_FIRST, 6, wrong, SERVER),
                Judged::Refused(_)
            ));
        }
        let afterwards = ProofServer::default().judge(UPGRADED, SERVER_FIRST, 5, &CLIENT, SERVER);
        assert!(matches!(afterwards, Judged::Refused(_)));
    }

    #[test]
    fn a_proof_counts_once() {
        // Whoever has recorded a connection could use it again.
        let replayed = |version, key: &[u8; SECRET_BYTES]| {
            let good = proof(key, Side::Client, &CLIENT, &SERVER);
            begun(version, [3; NONCE_BYTES])
                .0
                .judge(UPGRADING, version, 1, good.as_ref(), SERVER)
        };
        assert_eq!(replayed(CLIENT_FIRST, &SECRET), Judged::Unproven(answer(1, &[])));
        assert!(matches!(replayed(SERVER_FIRST, &EARLIER), Judged::Refused(_)));
        let without_secret = ProofServer::default().judge(None, CLIENT_FIRST, 0, &CLIENT, SERVER);
        assert!(matches!(without_secret, Judged::Refused(_)));
    }

    /// Breaks in production: brokers of two releases take the same text for different secrets.
    #[test]
    fn the_keys_of_a_text_stay_the_same() {
        // Python's hashlib gives these.
        assert_eq!(
            secret_of("known to three brokers")[..8],
            [168, 108, 84, 229, 35, 63, 156, 56]
        );
        assert_eq!(
            earlier_secret_of("known to three brokers")[..8],
            [144, 219, 135, 20, 55, 203, 157, 25]
        );
    }
}
