//! Connects the producers and consumers of a workload.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use cli::CliError;
use client::{Cluster, Topic, partition_of_key};
use futures_util::{StreamExt, TryStreamExt, stream};
use reactor::{Chance, Task};

use super::file::{Content, KeyDistributor};
use super::subscription::{Pause, Subscription};
use super::{AT_ONCE, Plan};
use crate::consumer::Place;
use crate::leaders::Leaders;
use crate::payload::Payload;
use crate::producer::{Batching, Config, Keys, Producer, Producers};
use crate::run::Run;
use crate::schedule::Schedule;

/// The benchmark's producers choose among so many keys.
const KEYS: usize = 10_000;
const POLL: Duration = Duration::from_millis(20);

/// The consumers read until this is dropped.
pub struct Clients {
    pub producers: Producers,
    pub pause: Rc<Pause>,
    members: Vec<Task<()>>,
}

impl Drop for Clients {
    fn drop(&mut self) {
        self.members.iter().for_each(Task::abort);
    }
}

impl Clients {
    pub async fn connect(
        cluster: &Cluster,
        plan: &Plan,
        topics: &[Topic],
        run: &Rc<Run>,
    ) -> Result<Clients, CliError> {
        let finder = Leaders::finder(cluster);
        let leaders = topics
            .iter()
            .map(|topic| Leaders::new(finder.clone(), topic.clone()));
        let leaders: Vec<_> = leaders.collect();

        let config = Rc::new(producer_config(plan, run));
        let connect = async |number: usize| {
            let (topic, leaders) = (
                &topics[number % topics.len()],
                leaders[number % topics.len()].clone(),
            );
            let numbering = match plan.settings.is_idempotent {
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
            producers: Producers {
                config,
                run: run.clone(),
                all,
            },
            pause: Rc::default(),
            members: Vec::new(),
        };
        clients.subscribe(plan, &leaders).await?;
        Ok(clients)
    }

    /// Returns when all groups are stable.
    async fn subscribe(&mut self, plan: &Plan, topics: &[Rc<Leaders>]) -> Result<(), CliError> {
        let Plan {
            workload, settings, ..
        } = plan;
        let (run, mut subscriptions) = (self.producers.run.clone(), Vec::new());
        for (leaders, number) in topics
            .iter()
            .flat_map(|leaders| (0..workload.subscriptions).map(move |number| (leaders, number)))
        {
            let subscription = Rc::new(Subscription {
                run: run.clone(),
                pause: self.pause.clone(),
                leaders: leaders.clone(),
                number,
                fetch: settings.limits.config(),
                commits: settings.commits,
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

fn producer_config(plan: &Plan, run: &Run) -> Config {
    let Plan {
        workload, settings, ..
    } = plan;
    let mut chance = Chance::new(1);
    let mut random = |bytes: usize| (0..bytes).map(|_| chance.next_u64() as u8).collect::<Vec<u8>>();
    let keys: Vec<Vec<u8>> = (0..KEYS)
        .map(|_| types::base64::encode_url(&random(7)).into_bytes())
        .collect();
    let partitions = keys
        .iter()
        .map(|key| partition_of_key(key, workload.partitions))
        .collect();
    let distribution = match workload.keys {
        KeyDistributor::NoKey => Keys::None,
        KeyDistributor::RoundRobin => Keys::InTurn(partitions),
        KeyDistributor::Random => Keys::Random(partitions),
    };
    let (codec, record_bytes) = (settings.delivery.codec(), workload.record_bytes());
    let batch_records = settings.batch_records_max(workload);
    let payload = match (&workload.content, plan.payload.clone()) {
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
        payload: payload.with_keys(keys).stamped(run.stamps),
        keys: distribution,
        record_bytes,
        buffer_bytes: settings.buffer_bytes,
        batching: Batching {
            batch_records,
            linger: Duration::from_millis(settings.linger_ms.into()),
            request_batches: usize::MAX,
            request_records: (settings.request_bytes as usize / record_bytes) as u64,
        },
        acks: settings.delivery.acks(),
        in_flight: settings.in_flight as usize,
        producers: workload.topics * workload.producers,
    }
}
