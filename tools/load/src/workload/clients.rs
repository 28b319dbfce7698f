//! Creates the topics of a workload, and connects its producers and consumers.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use cli::CliError;
use client::{Cluster, Topic, partition_of_key};
use engine::batch::HEADER_BYTES;
use futures_util::{StreamExt, TryStreamExt, stream};
use reactor::{Chance, Task};

use super::RunWorkload;
use super::file::{Content, KeyDistributor, Workload};
use super::subscription::{Pause, Subscription};
use crate::consumer::Place;
use crate::leaders::Leaders;
use crate::payload::Payload;
use crate::producer::{Batching, Config, Keys, Producer, Producers};
use crate::run::Run;
use crate::schedule::Schedule;
use crate::setup::served_topic;

/// Topics or connections that are set up at the same time. More would fill a broker's backlog of connections.
pub const AT_ONCE: usize = 32;
/// The benchmark's producers choose among so many keys, of 7 random bytes in base64.
const KEYS: usize = 10_000;
const KEY_BYTES: usize = 10;
/// Kafka's default of `max.request.size`.
const REQUEST_BYTES: usize = 1 << 20;
const POLL: Duration = Duration::from_millis(20);

/// The consumers read until this is dropped.
pub struct Clients {
    pub first_topic: Topic,
    pub producers: Producers,
    pub pause: Rc<Pause>,
    members: Vec<Task<()>>,
}

impl Drop for Clients {
    fn drop(&mut self) {
        self.members.iter().for_each(Task::abort);
    }
}

/// The names of a run's topics and groups begin with this.
pub fn prefix(run: &Run) -> String {
    format!("ringlog-bench-{:08x}-", run.id as u32)
}

impl Clients {
    /// `created` gets the names of the topics, also if their creation is interrupted.
    pub async fn connect(
        flags: &RunWorkload,
        cluster: &Cluster,
        workload: &Workload,
        payload: Option<Vec<u8>>,
        run: &Rc<Run>,
        created: &mut Vec<String>,
    ) -> Result<Clients, CliError> {
        let (created, finder) = (RefCell::new(created), Leaders::finder(cluster));
        let create = async |number: usize| {
            let name = format!("{}{number}", prefix(run));
            // Ctrl-C or another topic's failure may end the wait for a creation that succeeds.
            created.borrow_mut().push(name.clone());
            let creation = cluster.create_topic(flags.creation.topic(&name, workload.partitions as i32));
            creation.await.inspect_err(|error| {
                created
                    .borrow_mut()
                    .retain(|other| *other != name || error.code().is_none());
            })?;
            served_topic(cluster, &name).await
        };
        let first_topic = create(0).await?;
        let others = stream::iter((1..workload.topics).map(&create)).buffered(AT_ONCE);
        let topics = [vec![first_topic.clone()], others.try_collect().await?].concat();
        let leaders = topics
            .iter()
            .map(|topic| Leaders::new(finder.clone(), topic.clone()));
        let leaders: Vec<_> = leaders.collect();

        let config = Rc::new(producer_config(flags, workload, payload, run));
        let connect = async |number: usize| {
            let (topic, leaders) = (
                &topics[number % topics.len()],
                leaders[number % topics.len()].clone(),
            );
            let numbering = match flags.is_idempotent() {
                true => client::Producer::idempotent(cluster, topic.clone())
                    .await?
                    .numbering(0),
                false => None,
            };
            let shared = (config.clone(), run.clone());
            Producer::connect(shared, cluster, leaders, &topic.indexes(), number, numbering).await
        };
        let all = stream::iter((0..config.producers).map(connect)).buffered(AT_ONCE);
        let all = all.try_collect().await?;
        let mut clients = Clients {
            first_topic,
            producers: Producers {
                config,
                run: run.clone(),
                all,
            },
            pause: Rc::default(),
            members: Vec::new(),
        };
        clients.subscribe(flags, workload, &leaders).await?;
        Ok(clients)
    }

    /// Returns when all groups are stable.
    async fn subscribe(
        &mut self,
        flags: &RunWorkload,
        workload: &Workload,
        topics: &[Rc<Leaders>],
    ) -> Result<(), CliError> {
        let (run, mut subscriptions) = (self.producers.run.clone(), Vec::new());
        for (leaders, number) in topics
            .iter()
            .flat_map(|leaders| (0..workload.subscriptions).map(move |number| (leaders, number)))
        {
            let subscription = Rc::new(Subscription {
                run: run.clone(),
                pause: self.pause.clone(),
                leaders: leaders.clone(),
                fetch: flags.limits.config(),
                group: format!("{}-{number}", leaders.name),
                places: (0..workload.partitions as i32)
                    .map(|partition| Place::new(partition, 0))
                    .collect(),
                generations: RefCell::new(vec![None; workload.consumers]),
            });
            for member in 0..workload.consumers {
                self.members
                    .push(reactor::spawn(subscription.clone().take_part(member)));
                if self.members.len().is_multiple_of(AT_ONCE) {
                    reactor::sleep(POLL).await;
                }
            }
            subscriptions.push(subscription);
        }
        // The first group of a cluster waits for the topic of the offsets, and each group for its first rebalances.
        let deadline = reactor::now() + run.timeout * 2;
        while let Some(unstable) = subscriptions
            .iter()
            .find(|subscription| !subscription.is_stable())
        {
            if reactor::now() >= deadline {
                run.fail(format!("group {} does not become stable", unstable.group));
            }
            run.verdict(&run.figures_of(&run.tally))?;
            reactor::sleep(POLL).await;
        }
        Ok(())
    }
}

fn producer_config(flags: &RunWorkload, workload: &Workload, file: Option<Vec<u8>>, run: &Run) -> Config {
    let mut chance = Chance::new(1);
    let mut random = |bytes: usize| (0..bytes).map(|_| chance.next_u64() as u8).collect::<Vec<u8>>();
    let keys: Vec<Vec<u8>> = (0..KEYS)
        .map(|_| types::base64::encode_url(&random(7)).into_bytes())
        .collect();
    let partitions = keys
        .iter()
        .map(|key| partition_of_key(key, workload.partitions))
        .collect();
    let (distribution, key_bytes) = match workload.keys {
        KeyDistributor::NoKey => (Keys::None, 0),
        KeyDistributor::RoundRobin => (Keys::InTurn(partitions), KEY_BYTES),
        KeyDistributor::Random => (Keys::Random(partitions), KEY_BYTES),
    };
    let record_bytes = workload.message_bytes + key_bytes + crate::payload::RECORD_OVERHEAD_BYTES;
    let batch_records =
        ((flags.batch_size as usize).saturating_sub(HEADER_BYTES) / record_bytes).max(1) as u32;
    let codec = flags.delivery.compression;
    let payload = match (&workload.content, file) {
        (&Content::Randomized { count, random_bytes }, _) => {
            let value = |_| {
                [
                    random(random_bytes),
                    vec![0; workload.message_bytes - random_bytes],
                ]
                .concat()
            };
            Payload::new((0..count).map(value).collect(), codec)
        }
        (_, Some(value)) => Payload::new(vec![value], codec),
        (_, None) => Payload::of_text(batch_records, workload.message_bytes, codec),
    };
    Config {
        schedule: Schedule::new(1, u64::MAX),
        payload: payload.with_keys(keys).stamped(run.id),
        keys: distribution,
        record_bytes,
        batching: Batching {
            batch_records,
            linger: Duration::from_millis(flags.linger_ms.into()),
            request_batches: usize::MAX,
            request_records: (REQUEST_BYTES / record_bytes) as u64,
        },
        acks: flags.delivery.acks.into(),
        in_flight: flags.in_flight as usize,
        producers: workload.topics * workload.producers,
    }
}
