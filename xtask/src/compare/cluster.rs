//! The brokers of one contender. One broker is a cluster of one.

use super::broker::{Broker, Contender, Home};
use super::session::Session;
use crate::shell::{self, Done};

pub struct Cluster {
    /// In the order of their node ids, which begin with 1. Never empty.
    pub brokers: Vec<Broker>,
}

impl Cluster {
    /// Spawns all brokers before it waits for one, because none becomes ready without a quorum.
    pub fn start(homes: Vec<Home>) -> Done<Cluster> {
        let mut brokers: Vec<Broker> = homes.into_iter().map(Home::spawn).collect::<Done<_>>()?;
        brokers.iter_mut().try_for_each(Broker::wait_until_ready)?;
        Ok(Cluster { brokers })
    }

    pub fn first(&self) -> &Broker {
        &self.brokers[0]
    }

    pub fn contender(&self) -> Contender {
        self.first().home().contender
    }

    pub fn homes(&self) -> impl Iterator<Item = &Home> {
        self.brokers.iter().map(Broker::home)
    }

    pub fn pids(&self) -> impl Iterator<Item = u32> {
        self.brokers.iter().map(Broker::pid)
    }

    pub fn bootstrap(&self) -> String {
        Vec::from_iter(self.brokers.iter().map(Broker::bootstrap)).join(",")
    }

    /// Runs a command of ringlog against this cluster, and returns its output.
    pub fn command(&self, session: &Session, words: &[&str]) -> Done<String> {
        let mut command = shell::program(&session.binary);
        shell::output(command.args(words).args(["--bootstrap", &self.bootstrap()]))
    }

    /// Restarts the brokers that have ended, so that a crash costs only its own row.
    pub fn revive(&mut self, session: &mut Session) {
        let name = self.contender().name();
        let mut revived = Vec::new();
        for broker in &mut self.brokers {
            if !broker.is_running() {
                session.fail(format!("{name} has ended:\n{}", broker.said()));
                match broker.respawn() {
                    Ok(()) => revived.push(broker),
                    Err(why) => session.fail(why),
                }
            }
        }
        if let Err(why) = revived.into_iter().try_for_each(Broker::wait_until_ready) {
            session.fail(why);
        }
    }
}
