//! The metadata and the partitions that the brokers must keep, whatever happens to the controllers.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use kafka_protocol::messages::MetadataRequest;
use reactor::sim::seeds::Violation;

use super::disk::{self, DATA};
use super::stage::{BROKERS, Stage, index};
use crate::access::{Access, TOPIC, pause};
use crate::invariants::{LAST_METADATA, ONE_CONTROLLER};
use crate::{requests, steps};

const TOPIC_EVERY: Duration = Duration::from_millis(700);

/// The topics whose creation a broker has acknowledged.
#[derive(Clone, Default)]
pub struct Topics(Rc<RefCell<TopicsState>>);

#[derive(Default)]
struct TopicsState {
    attempts: usize,
    acknowledged: Vec<String>,
    /// The acknowledged topics that were found in each broker's copy of the metadata.
    copied: BTreeSet<(i32, String)>,
}

impl Topics {
    /// Makes one attempt, and returns whether it was acknowledged.
    pub async fn create(&self, access: &Access) -> bool {
        self.0.borrow_mut().attempts += 1;
        let name = format!("topic-{:04}", self.0.borrow().attempts);
        let request = requests::creation(&name, 1, 1);
        let answer = access.ask(access.any_broker(), &request).await;
        let is_created = answer.is_ok_and(|answer| answer.topics[0].error_code == 0);
        self.0
            .borrow_mut()
            .acknowledged
            .extend(is_created.then_some(name));
        is_created
    }

    /// Runs until its process is killed. A second controller would acknowledge topics that are missing later.
    pub async fn keep_creating(self, access: Rc<Access>) {
        loop {
            self.create(&access).await;
            reactor::sleep(TOPIC_EVERY).await;
        }
    }

    /// Each broker has its partition, and every acknowledged topic that its copy of the metadata ever had.
    pub fn check_disks(&self, stage: &Stage<'_>) -> Result<(), Violation> {
        let lost = |text| {
            let invariant = LAST_METADATA;
            Err(Violation { invariant, text })
        };
        let TopicsState {
            acknowledged, copied, ..
        } = &mut *self.0.borrow_mut();
        for id in BROKERS {
            let names = stage.disk(id).names(Path::new(DATA));
            if !names.contains(&format!("{TOPIC}-0")) {
                return lost(format!("broker {id} has lost its partition: {names:?}"));
            }
            let bytes = disk::metadata_bytes(&stage.disk(id));
            let text = String::from_utf8_lossy(&bytes);
            for name in acknowledged.iter() {
                let key = (id, name.clone());
                if text.contains(name) {
                    copied.insert(key);
                } else if copied.contains(&key) {
                    return lost(format!("the metadata of broker {id} has lost {name}"));
                }
            }
        }
        Ok(())
    }

    /// Waits until each broker lists all acknowledged topics.
    pub fn check_listed(&self, stage: &mut Stage<'_>) -> Result<(), Violation> {
        let acknowledged = self.0.borrow().acknowledged.clone();
        let listed = steps::run(
            stage.cluster,
            "all brokers list all topics",
            async move |access| {
                for id in BROKERS {
                    while !lists(&access, id, &acknowledged).await {
                        pause().await;
                    }
                }
            },
        );
        listed.map_err(
            |violation| match violation.invariant == crate::invariants::LIVENESS {
                true => Violation {
                    invariant: ONE_CONTROLLER,
                    ..violation
                },
                false => violation,
            },
        )
    }
}

async fn lists(access: &Access, broker: i32, names: &[String]) -> bool {
    let all = MetadataRequest::default().with_topics(None);
    let topics = access.ask(index(broker), &all).await.map(|answer| answer.topics);
    let listed = topics.into_iter().flatten().filter_map(|topic| topic.name);
    let listed = BTreeSet::from_iter(listed.map(|name| name.to_string()));
    names.iter().all(|name| listed.contains(name))
}
