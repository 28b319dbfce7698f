//! A client that registers and deletes schemas, on any broker.

use std::cell::RefCell;
use std::rc::Rc;

use super::history::{History, Registered};
use super::rest::{self, Answer};
use super::{reader, records};
use crate::access::{Access, Leaders, pause};
use crate::cluster::Cluster;
use crate::steps;

/// All writers add versions to it, and none deletes them.
const SHARED_SUBJECT: &str = "shared";

pub struct Writer {
    name: String,
    schema_count: u32,
    broker_count: usize,
    history: History,
    access: Rc<Access>,
    /// Connections of their own: a broker that lags must not delay the next registration.
    for_reads: Rc<Access>,
    for_records: Rc<Access>,
    leaders: Rc<RefCell<Leaders>>,
}

impl Writer {
    pub fn new(name: &str, cluster: &Cluster, history: &History) -> Writer {
        Writer {
            name: name.to_owned(),
            schema_count: 0,
            broker_count: cluster.brokers.len(),
            history: history.clone(),
            access: steps::access(cluster),
            for_reads: steps::access(cluster),
            for_records: steps::access(cluster),
            leaders: Rc::default(),
        }
    }

    /// Sends all its writes to this broker.
    pub fn only_at(self, cluster: &Cluster, broker: usize) -> Writer {
        let access = Rc::new(Access::new(
            cluster.model.clone(),
            vec![cluster.addresses()[broker]],
        ));
        Writer { access, ..self }
    }

    /// Runs until the process is killed.
    pub async fn run(mut self) {
        loop {
            self.look_for_leaders();
            pause().await;
            let choice = reactor::random_u64() % 4;
            let registered = self.register((choice < 2).then_some(SHARED_SUBJECT)).await;
            self.use_at_once(&registered);
            match choice {
                2 => self.delete(&registered.subject).await,
                3 => self.purge(&registered.subject).await,
                _ => {}
            }
        }
    }

    /// Registers a new schema, under a new subject unless one is given. Retries until that is answered.
    pub async fn register(&mut self, subject: Option<&str>) -> Registered {
        self.schema_count += 1;
        let doc = format!("{}-{}", self.name, self.schema_count);
        let subject = subject.unwrap_or(&doc).to_owned();
        let target = format!("/subjects/{subject}/versions");
        let Answer::Found(entry) = rest::insist(&self.access, "POST", &target, &rest::request_of(&doc)).await
        else {
            panic!("POST {target}: 404");
        };
        let id = rest::id_of(&entry);
        let registered = Registered { id, subject, doc };
        self.history.acknowledged(&registered);
        self.access.model.with(|state| state.figures.acknowledged += 1);
        registered
    }

    /// A soft delete: the ids stay readable. A retry may find the subject deleted.
    async fn delete(&self, subject: &str) {
        rest::insist(&self.access, "DELETE", &format!("/subjects/{subject}"), "").await;
    }

    /// Deletes a subject permanently.
    pub async fn purge(&self, subject: &str) {
        self.delete(subject).await;
        self.history.doom(subject);
        rest::insist(
            &self.access,
            "DELETE",
            &format!("/subjects/{subject}?permanent=true"),
            "",
        )
        .await;
    }

    /// Appends records that take no id, so that the active segment of `_schemas` rolls.
    pub async fn fill_segment(&self) {
        for level in ["FULL", "BACKWARD"].repeat(8) {
            let body = format!(r#"{{"compatibility": "{level}"}}"#);
            rest::insist(&self.access, "PUT", "/config", &body).await;
        }
    }

    /// Reads the id on every broker, and produces with it to every partition.
    fn use_at_once(&self, registered: &Registered) {
        let shared = |access: &Rc<Access>| (access.clone(), self.history.clone(), registered.clone());
        for broker in 0..self.broker_count {
            let (access, history, registered) = shared(&self.for_reads);
            reactor::spawn(async move { reader::expect(&access, broker, &history, &registered).await })
                .detach();
        }
        for partition in 0..self.access.model.with(|state| state.partition_count()) {
            let (access, history, registered) = shared(&self.for_records);
            let leaders = self.leaders.borrow().clone();
            let producing =
                async move { records::produce(&access, &leaders, partition, &history, &registered).await };
            reactor::spawn(producing).detach();
        }
    }

    fn look_for_leaders(&self) {
        let (access, leaders) = (self.for_reads.clone(), self.leaders.clone());
        let looking = async move {
            let known = leaders.borrow().clone();
            if let Some(found) = access.leaders(&known).await {
                leaders.replace(found);
            }
        };
        reactor::spawn(looking).detach();
    }
}
