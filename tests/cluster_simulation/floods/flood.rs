//! A client that sends the same request again and again, and never waits for a response. Only TCP holds it back.

use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use kafka_protocol::protocol::Request;
use net::header::RequestHeader;
use net::messages::ApiVersionsRequest;
use net::produce::ProduceRequest;
use reactor::{SendChunk, Socket};

/// A flood sends one burst in this time.
const BURST_EVERY: Duration = Duration::from_millis(20);
/// The last version that names topics.
const PRODUCE_VERSION: i16 = 12;

#[derive(Clone, Copy, Debug)]
pub enum Responses {
    Read,
    Unread,
    /// The client closes its connection after each burst.
    Abandoned,
}

#[derive(Clone)]
pub struct Flood {
    /// Whole frames.
    burst: Bytes,
    responses: Responses,
}

impl Flood {
    /// Each burst has `count` copies of the request.
    pub fn of<R: Request>(version: i16, request: &R, count: usize, responses: Responses) -> Flood {
        let frame = net::message::encode_request(&header(R::KEY, version), request).expect("a valid request");
        let burst = frame.repeat(count).into();
        Flood { burst, responses }
    }

    pub fn of_records(requests: impl Iterator<Item = ProduceRequest>, responses: Responses) -> Flood {
        let header = header(0, PRODUCE_VERSION);
        let mut burst = BytesMut::new();
        for chunk in requests.flat_map(|request| request.to_pieces(PRODUCE_VERSION, &header)) {
            match chunk {
                SendChunk::Bytes(bytes) => burst.extend_from_slice(&bytes),
                SendChunk::File { .. } => unreachable!("a producer's records are in memory"),
            }
        }
        let burst = burst.freeze();
        Flood { burst, responses }
    }

    /// Runs until the process is killed. Connects again if the broker closes the connection.
    pub async fn run(self, broker: SocketAddr) {
        loop {
            if let Some(socket) = connect(broker).await {
                self.send_on(Rc::new(socket)).await;
            }
            reactor::sleep(BURST_EVERY).await;
        }
    }

    async fn send_on(&self, socket: Rc<Socket>) {
        if let Responses::Read = self.responses {
            let socket = socket.clone();
            let discard = async move { while let Ok(1..) = socket.recv(&mut BytesMut::new()).await {} };
            reactor::spawn(discard).detach();
        }
        while socket
            .send(vec![SendChunk::Bytes(self.burst.clone())])
            .await
            .is_ok()
        {
            match self.responses {
                Responses::Read | Responses::Unread => reactor::sleep(BURST_EVERY).await,
                Responses::Abandoned => return,
            }
        }
    }
}

/// Returns when the broker serves the connection. Bytes in the simulated listener's backlog would count as the broker's memory.
async fn connect(broker: SocketAddr) -> Option<Socket> {
    let socket = Socket::connect(broker).await.ok()?;
    let greeting = Flood::of(0, &ApiVersionsRequest::default(), 1, Responses::Read).burst;
    socket.send(vec![SendChunk::Bytes(greeting)]).await.ok()?;
    socket.recv(&mut BytesMut::new()).await.ok()?;
    Some(socket)
}

fn header(api_key: i16, api_version: i16) -> RequestHeader {
    RequestHeader {
        api_key,
        api_version,
        correlation_id: 0,
        client_id: "flood".into(),
    }
}
