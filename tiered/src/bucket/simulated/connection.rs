//! The driver through which one client reaches the simulated store.

use std::ops::Range;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;

use super::faults::RequestDelivery;
use super::objects::Objects;
use super::store::{Held, Request, SimulatedBucket};
use crate::bucket::{Answer, BucketError, Condition, Driver, Listed, Object, Parts, Target, Version};
use crate::format::PartitionFolder;

/// A caller gives up after this time. Real drivers wait longer, but a seed lasts only seconds.
const TIMEOUT: Duration = Duration::from_secs(3);
/// How often the caller of a held request looks for its answer.
const LOOK_EVERY: Duration = Duration::from_millis(50);

#[derive(Clone)]
pub(super) struct Connection {
    store: SimulatedBucket,
    client: usize,
}

impl Connection {
    pub(super) fn new(store: SimulatedBucket, client: usize) -> Connection {
        Connection { store, client }
    }

    async fn call<T: Clone + Send + Sync + 'static>(
        &self,
        name: String,
        kind: Held,
        effect: impl Fn(&mut Objects) -> Result<T, BucketError> + Send + 'static,
    ) -> Result<T, BucketError> {
        let sent = reactor::now();
        let answer = Arc::new(OnceLock::new());
        let journey = self.store.state().plan(self.client);
        let delivery = journey.delivery;
        reactor::sim::trace_line(&format!("bucket: {name}: {delivery:?} in {:?}", journey.arrival));
        if !matches!(delivery, RequestDelivery::Refused | RequestDelivery::LostRequest) {
            let answer = answer.clone();
            let effect = Box::new(move |objects: &mut Objects| {
                if delivery == RequestDelivery::Repeated {
                    let _first_answer_is_lost = effect(objects);
                }
                answer.get_or_init(|| effect(objects));
            });
            let client = self.client;
            let request = Request { client, kind, effect };
            self.store.state().send(sent + journey.arrival, request);
        }
        reactor::sleep(journey.way_there).await;
        let failure = loop {
            self.store.advance(reactor::now());
            match (delivery, answer.get()) {
                (RequestDelivery::Refused, _) => break "503 Service Unavailable",
                (RequestDelivery::LostAnswer | RequestDelivery::Late, _) => break "connection reset",
                (_, Some(answer)) => {
                    reactor::sleep(journey.way_back).await;
                    return answer.clone();
                }
                (_, None) if reactor::now() >= sent + TIMEOUT => break "timed out",
                (RequestDelivery::LostRequest, None) => reactor::sleep_until(sent + TIMEOUT).await,
                (RequestDelivery::Answered | RequestDelivery::Repeated, None) => {
                    reactor::sleep(LOOK_EVERY).await
                }
            }
        };
        reactor::sleep(journey.way_back).await;
        Err(BucketError::Unavailable(failure.to_owned()))
    }
}

impl Driver for Connection {
    fn get<'a>(&'a self, key: &'a str) -> Answer<'a, Object> {
        let (name, key) = (format!("get {key}"), key.to_owned());
        let get = move |objects: &mut Objects| objects.get(&key);
        self.call(name, Held::All, get).boxed_local()
    }

    fn get_range<'a>(&'a self, key: &'a str, range: Range<u64>, target: Target) -> Answer<'a, Vec<u8>> {
        let (name, key) = (format!("get {key} {range:?}"), key.to_owned());
        let get = move |objects: &mut Objects| {
            let bytes = objects.get(&key)?.bytes;
            let within = |position: u64| position.min(bytes.len() as u64) as usize;
            Ok(bytes.slice(within(range.start)..within(range.end)))
        };
        let copy = |bytes: Bytes| {
            let mut answer = target.open(bytes.len() as u64);
            answer.extend_from_slice(&bytes);
            answer
        };
        let answer = self.call(name, Held::All, get);
        answer.map(|answer| answer.map(copy)).boxed_local()
    }

    fn put<'a>(
        &'a self,
        key: &'a str,
        pieces: Vec<Bytes>,
        condition: Option<Condition>,
    ) -> Answer<'a, Version> {
        let (name, key) = (format!("put {key}"), key.to_owned());
        let kind = match condition.is_some() || key.ends_with(PartitionFolder::MANIFEST) {
            true => Held::ConditionalPuts,
            false => Held::All,
        };
        let (client, bytes) = (self.client, Bytes::from(pieces.concat()));
        let put = move |objects: &mut Objects| objects.put(client, &key, &bytes, condition.as_ref());
        self.call(name, kind, put).boxed_local()
    }

    fn begin_parts<'a>(&'a self, key: &'a str) -> Answer<'a, Box<dyn Parts>> {
        Box::pin(async move {
            self.call(format!("begin {key}"), Held::All, |_| Ok(())).await?;
            let parts: Box<dyn Parts> = Box::new(Gathered {
                connection: self.clone(),
                key: key.to_owned(),
                pieces: Vec::new(),
            });
            Ok(parts)
        })
    }

    fn list<'a>(&'a self, folder: &'a str) -> Answer<'a, Vec<Listed>> {
        let (name, folder) = (format!("list {folder}"), folder.to_owned());
        let list = move |objects: &mut Objects| Ok(objects.list(&folder));
        self.call(name, Held::All, list).boxed_local()
    }

    fn list_folders<'a>(&'a self, folder: &'a str) -> Answer<'a, Vec<String>> {
        let (name, folder) = (format!("list folders of {folder}"), folder.to_owned());
        let list = move |objects: &mut Objects| Ok(objects.list_folders(&folder));
        self.call(name, Held::All, list).boxed_local()
    }

    fn delete(&self, keys: Vec<String>) -> Answer<'_, ()> {
        let (name, client) = (format!("delete {keys:?}"), self.client);
        let delete = move |objects: &mut Objects| {
            for key in &keys {
                objects.delete(client, key);
            }
            Ok(())
        };
        self.call(name, Held::Deletes, delete).boxed_local()
    }
}

/// The parts of an upload. Nobody can see them before its end, so the client keeps them.
struct Gathered {
    connection: Connection,
    key: String,
    pieces: Vec<Bytes>,
}

impl Parts for Gathered {
    fn put_part(&mut self, pieces: Vec<Bytes>) -> Answer<'_, ()> {
        self.pieces.extend(pieces);
        let name = format!("put a part of {}", self.key);
        self.connection.call(name, Held::All, |_| Ok(())).boxed_local()
    }

    fn complete(self: Box<Self>) -> Answer<'static, ()> {
        let Gathered {
            connection,
            key,
            pieces,
        } = *self;
        Box::pin(async move { connection.put(&key, pieces, None).await.map(drop) })
    }
}
