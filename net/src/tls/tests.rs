//! Both halves of a connection, over the kernel's sockets and over simulated ones.

use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::future::{LocalBoxFuture, join};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, PKCS_ED25519};
use reactor::sim::{World, WorldConfig};
use reactor::{Config, File, OpenMode, SendChunk, Socket};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::version::{TLS12, TLS13};
use rustls::{ClientConnection, Connection};
use types::Principal;

use super::*;
use crate::listener::Listener;
use crate::transport::Transport;

/// Signs certificates, whose length does not depend on chance.
struct Authority {
    certificate: CertificateDer<'static>,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    fn new(name: &str) -> Authority {
        let key = KeyPair::generate_for(&PKCS_ED25519).expect("a key");
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let certificate = params.self_signed(&key).expect("a certificate").der().clone();
        Authority {
            certificate,
            issuer: Issuer::new(params, key),
        }
    }

    fn identity(&self, host: &str) -> Identity {
        let key = KeyPair::generate_for(&PKCS_ED25519).expect("a key");
        let params = CertificateParams::new([host.to_owned()]).expect("a name");
        let certificate = params.signed_by(&key, &self.issuer).expect("a certificate");
        Identity {
            chain: vec![certificate.der().clone()],
            key: PrivateKeyDer::try_from(key.serialize_der()).expect("a key"),
        }
    }

    /// A certificate of X.509 version 1, and its key.
    fn old_identity(&self, name: &str, last_year: i32) -> Identity {
        let key = KeyPair::generate_for(&PKCS_ED25519).expect("a key");
        let mut params = CertificateParams::default();
        params.distinguished_name.push(DnType::CommonName, name);
        params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        let certificate = params.signed_by(&key, &self.issuer).expect("a certificate");
        Identity {
            chain: vec![version_1::signed_as_version_1(
                certificate.der(),
                self.issuer.key(),
            )],
            key: PrivateKeyDer::try_from(key.serialize_der()).expect("a key"),
        }
    }

    fn trust(&self) -> Vec<CertificateDer<'static>> {
        vec![self.certificate.clone()]
    }

    /// A server for `localhost`.
    fn server(&self, auth: &ClientAuth, offer: &Offer) -> TlsServer {
        TlsServer::new(self.identity("localhost"), auth, offer, PrincipalRules::default()).expect("valid")
    }

    /// A client that trusts this authority.
    fn client(&self, identity: Option<Identity>, offer: &Offer) -> TlsClient {
        TlsClient::new(&self.trust(), identity, HostNameCheck::Https, offer).expect("valid")
    }
}

fn only(version: &'static rustls::SupportedProtocolVersion) -> Offer {
    Offer {
        versions: vec![version],
        ..Offer::default()
    }
}

/// Runs the test on every backend that the machine allows, and in the simulated network.
fn on_each<F: Future<Output = ()> + 'static>(test: impl Fn() -> F) {
    for backend in reactor::backends_to_test() {
        let config = Config {
            backend,
            name: "tls-test".into(),
            ..Config::default()
        };
        let watched = async { reactor::timeout(Duration::from_secs(300), test()).await };
        reactor::run(config, watched).expect("a reactor").expect("stuck");
    }
    simulated(test());
}

fn simulated(test: impl Future<Output = ()> + 'static) {
    let world = Rc::new(World::new(WorldConfig::new(1)));
    let host = world.add_host("host");
    let process = world.start(host, "test", test);
    let deadline = world.now() + Duration::from_secs(3600);
    let has_ended = world.run_until_ended(process, deadline).expect("not stuck");
    assert!(has_ended && world.panics().is_empty(), "{:?}", world.panics());
}

fn any_port() -> SocketAddr {
    ([127, 0, 0, 1], 0).into()
}

/// Connects to a listener. Returns what each side sees.
async fn meet(server: TlsServer, client: &TlsClient, host: &str) -> [io::Result<Transport>; 2] {
    let listener = Listener::bind(any_port()).expect("bound").with_tls(server);
    let connecting = Transport::connect_tls(listener.local_addr(), host, client);
    let accepting = async { listener.accept().await.expect("a connection").accept().await };
    let (client, server) = join(connecting, accepting).await;
    [client, server]
}

/// Both ends of a connection, as this module sees them.
async fn streams(authority: &Authority, offer: &Offer) -> [TlsStream; 2] {
    let listener = reactor::Listener::bind(any_port()).expect("bound");
    let acceptor = authority.server(&ClientAuth::None, offer).acceptor();
    let accepting = async {
        let (socket, _) = listener.accept().await.expect("a connection");
        match acceptor.accept(socket.attach().expect("attached"), false).await? {
            Accepted::Tls(stream) => Ok(*stream),
            Accepted::Other { .. } => Err(HandshakeError::NotTls),
        }
    };
    let connecting = async {
        let socket = Socket::connect(listener.local_addr()).await.expect("connected");
        let config = authority.client(None, offer).0;
        let name = "localhost".try_into().expect("a name");
        TlsStream::establish(socket, ClientConnection::new(config, name).expect("valid")).await
    };
    let (client, server) = join(connecting, accepting).await;
    [client.expect("a handshake"), server.expect("a handshake")]
}

fn pattern(len: usize) -> Bytes {
    let byte = |i: usize| ((i * 31) ^ (i >> 8) ^ (i >> 16)) as u8;
    (0..len).map(byte).collect::<Vec<u8>>().into()
}

/// An error of one side, with its cause.
fn refusal(result: io::Result<Transport>) -> HandshakeError {
    let error = result.err().expect("refused");
    let cause = error
        .get_ref()
        .and_then(|cause| cause.downcast_ref::<HandshakeError>());
    cause.expect("a cause").clone()
}

/// Breaks in production: a fetch over TLS returns wrong bytes, or stops when the client sends at the same time.
#[test]
fn both_directions_carry_bytes_and_slices_of_files() {
    for version in [&TLS12, &TLS13] {
        on_each(async || {
            let authority = Authority::new("ca");
            let [client, server] = streams(&authority, &only(version)).await;
            let records = pattern(3_000_000);
            let path = match reactor::current().is_some_and(|current| current.name == "tls-test") {
                true => tempfile::NamedTempFile::new()
                    .expect("a file")
                    .into_temp_path()
                    .to_path_buf(),
                false => "/records".into(),
            };
            let file = File::open(&path, OpenMode::Create).expect("a file");
            file.write_all_at(&records, 0).expect("written");
            let answer = vec![
                SendChunk::Bytes(Bytes::new()),
                SendChunk::Bytes(Bytes::from_static(b"head")),
                SendChunk::File {
                    file,
                    offset: 1000,
                    len: 2_500_000,
                    inspector: reactor::Inspector::NONE,
                },
                SendChunk::Bytes(records.slice(..200_000)),
            ];
            let echo = async {
                let mut request = BytesMut::new();
                server
                    .recv_exact(&mut request, 1_000_000)
                    .await
                    .expect("a request");
                assert!(request == records[..1_000_000]);
            };
            let receive = async {
                let mut received = BytesMut::new();
                client.recv_exact(&mut received, 4).await.expect("the head");
                assert_eq!(&received[..], b"head");
                // dropped again and again, as by a connection that accounts for its memory
                while received.len() < 4 + 2_700_000 {
                    let received = client.recv(&mut received);
                    let _or_too_late = reactor::timeout(Duration::from_nanos(1), received).await;
                    reactor::sleep(Duration::from_micros(10)).await;
                }
                assert!(received[4..2_500_004] == records[1000..2_501_000]);
                assert!(received[2_500_004..] == records[..200_000]);
            };
            let request = vec![SendChunk::Bytes(records.slice(..1_000_000))];
            let (sent, asked) = join(
                join(server.send(answer), client.send(request)),
                join(echo, receive),
            )
            .await;
            let _: ((), ()) = asked;
            assert!(sent.0.is_ok() && sent.1.is_ok());
            let _gone_with_its_machine = std::fs::remove_file(path);
        });
    }
}

/// Breaks in production: librdkafka reports an error for each connection that the broker closes.
#[test]
fn a_connection_ends_with_a_goodbye() {
    on_each(async || {
        let [client, server] = streams(&Authority::new("ca"), &Offer::default()).await;
        drop(server);
        assert_eq!(client.recv(&mut BytesMut::new()).await.expect("no error"), 0);
        assert!(client.has_said_goodbye());
    });
}

/// Breaks in production: a producer of Java's client stops after 128 GiB, when it changes its key.
#[test]
fn keys_change_on_the_way() {
    on_each(async || {
        let [client, server] = streams(&Authority::new("ca"), &only(&TLS13)).await;
        for round in 0..20 {
            client.change_key();
            let request = vec![SendChunk::Bytes(pattern(50_000 + round))];
            let mut received = BytesMut::new();
            let (sent, got) = join(
                client.send(request),
                server.recv_exact(&mut received, 50_000 + round),
            )
            .await;
            assert!(sent.is_ok() && got.is_ok());
            let answer = server.send(vec![SendChunk::Bytes(received.freeze())]);
            let mut answered = BytesMut::new();
            let (sent, got) = join(answer, client.recv_exact(&mut answered, 50_000 + round)).await;
            assert!(sent.is_ok() && got.is_ok() && answered == pattern(50_000 + round));
        }
    });
}

/// Breaks in production: a client sends its data to whoever answers.
#[test]
fn clients_refuse_foreign_servers() {
    on_each(async || {
        let (ours, foreign) = (Authority::new("ours"), Authority::new("foreign"));
        let offer = Offer::default();
        let server = || ours.server(&ClientAuth::None, &offer);
        let [client, server_side] = meet(server(), &ours.client(None, &offer), "localhost.").await;
        assert!(client.is_ok() && server_side.is_ok());
        let [client, server_side] = meet(server(), &foreign.client(None, &offer), "localhost").await;
        assert!(refusal(client).to_string().contains("UnknownIssuer"));
        assert!(refusal(server_side).to_string().contains("alert"));
        let [client, _] = meet(server(), &ours.client(None, &offer), "elsewhere").await;
        assert!(refusal(client).to_string().contains("not valid for name"));
        let anywhere = TlsClient::new(&ours.trust(), None, HostNameCheck::None, &offer).expect("valid");
        let [client, _] = meet(server(), &anywhere, "elsewhere").await;
        assert!(client.is_ok());
        let anywhere = TlsClient::new(&foreign.trust(), None, HostNameCheck::None, &offer).expect("valid");
        let [client, _] = meet(server(), &anywhere, "localhost").await;
        assert!(client.is_err());
        let [client, _] = meet(
            ours.server(&ClientAuth::None, &only(&TLS12)),
            &ours.client(None, &only(&TLS13)),
            "localhost",
        )
        .await;
        let refusal = refusal(client).to_string();
        assert!(refusal.contains("alert"), "{refusal}");
    });
}

/// Breaks in production: whoever reaches the port is served.
#[test]
fn servers_refuse_foreign_clients() {
    for version in [&TLS12, &TLS13] {
        on_each(async || {
            let (ours, foreign) = (Authority::new("ours"), Authority::new("foreign"));
            let offer = only(version);
            let required = || ours.server(&ClientAuth::Required(ours.trust()), &offer);
            let requested = || ours.server(&ClientAuth::Requested(ours.trust()), &offer);
            let with = |identity| ours.client(identity, &offer);
            let [_, server] = meet(required(), &with(Some(ours.identity("me"))), "localhost").await;
            let principal = server.expect("a handshake").principal();
            assert_eq!(principal.to_string(), "User:CN=rcgen self signed cert");
            let [client, server] = meet(required(), &with(None), "localhost").await;
            assert!(refusal(server).to_string().contains("no certificates"));
            // with TLS 1.3 the client learns of it when it reads
            if let Ok(client) = client {
                let error = client.recv(&mut BytesMut::new()).await.expect_err("an alert");
                assert!(error.to_string().contains("CertificateRequired"), "{error}");
            }
            let [_, server] = meet(requested(), &with(None), "localhost").await;
            assert_eq!(server.expect("a handshake").principal(), Principal::anonymous());
            let [_, server] = meet(requested(), &with(Some(ours.identity("me"))), "localhost").await;
            assert_eq!(server.expect("a handshake").principal(), principal);
            let [_, server] = meet(requested(), &with(Some(foreign.identity("me"))), "localhost").await;
            assert!(refusal(server).to_string().contains("UnknownIssuer"));
            // Java trusts it, too, if the truststore has the client's own certificate
            let own = foreign.identity("me");
            let auth = ClientAuth::Required(own.chain.clone());
            let [_, server] = meet(ours.server(&auth, &offer), &with(Some(own)), "localhost").await;
            assert!(server.is_ok());
            let nobody = PrincipalRules::parse("RULE:^CN=bob$/bob/").expect("a rule");
            let auth = ClientAuth::Required(ours.trust());
            let strict = TlsServer::new(ours.identity("localhost"), &auth, &offer, nobody).expect("valid");
            let [_, server] = meet(strict, &with(Some(ours.identity("me"))), "localhost").await;
            assert!(refusal(server).to_string().contains("CN=rcgen"));
        });
    }
}

/// Breaks in production: clients and brokers of a Kafka cluster are refused, or anybody gets in with such a certificate.
#[test]
fn certificates_of_version_1_are_checked_like_others() {
    for version in [&TLS12, &TLS13] {
        simulated(async move {
            let (ours, forger, offer) = (Authority::new("ca"), Authority::new("ca"), only(version));
            let auth = ClientAuth::Required(ours.trust());
            let server = |identity| TlsServer::new(identity, &auth, &offer, PrincipalRules::default());
            let good = || server(ours.old_identity("localhost", 4000)).expect("valid");
            let with = |identity| ours.client(Some(identity), &offer);
            let alice = with(ours.old_identity("alice", 4000));
            let [client, served] = meet(good(), &alice, "localhost").await;
            assert!(client.is_ok());
            assert_eq!(
                served.expect("a handshake").principal().to_string(),
                "User:CN=alice"
            );
            let [client, _] = meet(good(), &alice, "elsewhere").await;
            assert!(refusal(client).to_string().contains("not valid for name"));
            let forged = server(forger.old_identity("localhost", 4000)).expect("valid");
            let [client, _] = meet(forged, &alice, "localhost").await;
            assert!(refusal(client).to_string().contains("BadSignature"));

            // a client certifies another name with its own key
            let mut holder = ours.old_identity("holder", 4000);
            let mut params = CertificateParams::default();
            params.distinguished_name.push(DnType::CommonName, "holder");
            let impostor = Authority {
                certificate: holder.chain[0].clone(),
                issuer: Issuer::new(params, KeyPair::try_from(&holder.key).expect("a key")),
            };
            let mut issued = impostor.old_identity("admin", 4000);
            issued.chain.append(&mut holder.chain);
            for (identity, why) in [
                (forger.old_identity("alice", 4000), "BadSignature"),
                (ours.old_identity("alice", 1980), "expired"),
                (issued, "EndEntityUsedAsCa"),
            ] {
                let [_, served] = meet(good(), &with(identity), "localhost").await;
                let said = refusal(served).to_string();
                assert!(said.contains(why), "{said}");
            }
            let mismatched = Identity {
                key: holder.key,
                ..ours.old_identity("localhost", 4000)
            };
            assert_eq!(server(mismatched).err(), Some(TlsConfigError::KeyMismatch));
        });
    }
}

/// Breaks in production: a client whose own certificate is in the truststore authenticates under any name.
#[test]
fn a_trusted_client_is_no_authority() {
    simulated(async {
        let (ours, offer) = (Authority::new("ca"), Offer::default());
        let self_signed = |is_ca, key_usages| {
            let key = KeyPair::generate_for(&PKCS_ED25519).expect("a key");
            let mut params = CertificateParams::default();
            (params.is_ca, params.key_usages) = (is_ca, key_usages);
            Identity {
                chain: vec![params.self_signed(&key).expect("a certificate").der().clone()],
                key: PrivateKeyDer::try_from(key.serialize_der()).expect("a key"),
            }
        };
        for holder in [
            self_signed(IsCa::ExplicitNoCa, Vec::new()),
            self_signed(IsCa::NoCa, Vec::new()),
            self_signed(
                IsCa::Ca(BasicConstraints::Unconstrained),
                vec![rcgen::KeyUsagePurpose::DigitalSignature],
            ),
            ours.identity("holder"),
            ours.old_identity("rcgen self signed cert", 4000),
        ] {
            let key = KeyPair::try_from(&holder.key).expect("a key");
            let impostor = Authority {
                certificate: holder.chain[0].clone(),
                issuer: Issuer::new(CertificateParams::default(), key),
            };
            let server = || ours.server(&ClientAuth::Required(impostor.trust()), &offer);
            let own = ours.client(Some(holder), &offer);
            let [_, served] = meet(server(), &own, "localhost").await;
            assert!(served.is_ok());
            let issued = ours.client(Some(impostor.old_identity("admin", 4000)), &offer);
            let [_, served] = meet(server(), &issued, "localhost").await;
            let said = refusal(served).to_string();
            assert!(
                said.contains("UnknownIssuer") && said.contains("CA:TRUE"),
                "{said}"
            );

            let trusting = TlsClient::new(&impostor.trust(), None, HostNameCheck::Https, &offer);
            let posing = impostor.server(&ClientAuth::None, &offer);
            let [client, _] = meet(posing, &trusting.expect("valid"), "localhost").await;
            assert!(refusal(client).to_string().contains("UnknownIssuer"));
        }
    });
}

/// Breaks in production: nobody finds out why a client without TLS cannot connect.
#[test]
fn plain_bytes_on_a_tls_port_are_named() {
    on_each(async || {
        let server = Authority::new("ca").server(&ClientAuth::None, &Offer::default());
        let listener = Listener::bind(any_port()).expect("bound").with_tls(server);
        let client = Transport::connect(listener.local_addr())
            .await
            .expect("connected");
        let request = vec![SendChunk::Bytes(Bytes::from_static(&[0, 0, 0, 20, 0, 18, 0, 3]))];
        client.send(request).await.expect("sent");
        let accepted = listener.accept().await.expect("a connection").accept().await;
        assert_eq!(refusal(accepted), HandshakeError::NotTls);
        assert_eq!(client.recv(&mut BytesMut::new()).await.unwrap_or(0), 0);
    });
}

/// Breaks in production: a cluster cannot change to TLS without a full stop.
#[test]
fn optional_tls_leaves_plain_bytes_as_they_are() {
    on_each(async || {
        let authority = Authority::new("ca");
        let server = authority.server(&ClientAuth::None, &Offer::default());
        let listener = Listener::bind(any_port())
            .expect("bound")
            .with_optional_tls(server);
        let plain = async {
            Transport::connect(listener.local_addr())
                .await
                .expect("connected")
        };
        let client = authority.client(None, &Offer::default());
        let encrypted = async {
            let connected = Transport::connect_tls(listener.local_addr(), "localhost", &client);
            connected.await.expect("connected")
        };
        let clients: [LocalBoxFuture<'_, Transport>; 2] = [Box::pin(plain), Box::pin(encrypted)];
        for client in clients {
            let sent = Bytes::from_static(&[0, 0, 0, 4, 1, 2, 3, 4]);
            let sending = async {
                let client = client.await;
                client
                    .send(vec![SendChunk::Bytes(sent.clone())])
                    .await
                    .expect("sent");
                client
            };
            let receiving = async {
                let accepted = listener.accept().await.expect("a connection").accept().await;
                let (accepted, mut received) = (accepted.expect("accepted"), BytesMut::new());
                accepted
                    .recv_exact(&mut received, 5)
                    .await
                    .expect("the first bytes");
                while received.len() < sent.len() {
                    accepted.recv(&mut received).await.expect("the others");
                }
                received
            };
            let (_client, received) = join(sending, receiving).await;
            assert_eq!(received, sent);
        }
    });
}

/// Breaks in production: clients that connect and send nothing use up all connections.
#[test]
fn a_silent_client_is_given_up() {
    simulated(async {
        let server = Authority::new("ca").server(&ClientAuth::None, &Offer::default());
        let listener = Listener::bind(any_port()).expect("bound").with_tls(server);
        let _silent = Transport::connect(listener.local_addr())
            .await
            .expect("connected");
        let accepted = listener.accept().await.expect("a connection").accept().await;
        assert_eq!(refusal(accepted), HandshakeError::TooSlow);
    });
}

/// Breaks in production: after a renewal, new clients still see the expired certificate.
#[test]
fn a_new_certificate_is_shown_to_new_clients() {
    on_each(async || {
        let (old, new) = (Authority::new("old"), Authority::new("new"));
        let offer = Offer::default();
        let server = old.server(&ClientAuth::None, &offer);
        server.replace_by(&new.server(&ClientAuth::None, &offer));
        let [client, _] = meet(server.clone(), &new.client(None, &offer), "localhost").await;
        assert!(client.is_ok());
        let mismatched = Identity {
            key: old.identity("localhost").key,
            ..old.identity("localhost")
        };
        let refused = TlsServer::new(mismatched, &ClientAuth::None, &offer, PrincipalRules::default());
        assert_eq!(refused.err(), Some(TlsConfigError::KeyMismatch));
    });
}

impl TlsStream {
    fn has_said_goodbye(&self) -> bool {
        self.has_ended.get()
    }

    fn change_key(&self) {
        let mut session = self.session.borrow_mut();
        match &mut *session {
            Connection::Client(session) => session.refresh_traffic_keys(),
            Connection::Server(session) => session.refresh_traffic_keys(),
        }
        .expect("TLS 1.3");
    }
}
