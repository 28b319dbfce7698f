//! One look at the cluster. All brokers are asked at once, so one that hangs costs only one timeout.

use client::{Activity, AskError, Broker, BrokerActivity, Cluster, Directory, Observation};
use futures_util::future::join;
use maud::Html;
use types::LeanSort;

use crate::failure::Failure;
use crate::html::{self, Tone};

pub struct Survey {
    pub seen: Observation,
    pub activity: Result<Activity, Failure>,
}

/// All that a survey has found about one broker.
pub struct Surveyed<'a> {
    pub broker: &'a Broker,
    /// Why it gave no answer, although the controller counts it as live.
    pub silence: Option<&'a str>,
    pub directories: Vec<&'a Directory>,
    pub activity: Option<&'a BrokerActivity>,
}

impl Survey {
    pub async fn take(
        cluster: &Cluster,
        activity: impl Future<Output = Result<Activity, AskError>>,
    ) -> Result<Survey, Failure> {
        let activity = async {
            // Otherwise an open page would add a denial to the audit trail every few seconds.
            match cluster.may_describe().await? {
                true => Ok(activity.await?),
                false => Err(Failure::forbidden(
                    "traffic, latency and load need DESCRIBE on the cluster",
                )),
            }
        };
        let (seen, activity) = join(cluster.observe(), activity).await;
        Ok(Survey {
            seen: seen?,
            activity,
        })
    }

    pub fn reports(&self) -> &[BrokerActivity] {
        self.activity.as_ref().map_or(&[], |activity| &activity.brokers)
    }

    /// By id.
    pub fn brokers(&self) -> Vec<Surveyed<'_>> {
        let seen = &self.seen;
        let brokers = seen.brokers.iter().map(|broker| {
            let unreachable = seen.unreachable_brokers.iter().find(|(id, _)| *id == broker.id);
            let directories = seen.directories.iter().filter(|dir| dir.broker == broker.id);
            Surveyed {
                broker,
                silence: unreachable.map(|(_, error)| error.as_str()),
                directories: directories.collect(),
                activity: self.reports().iter().find(|report| report.id == broker.id),
            }
        });
        let mut brokers: Vec<_> = brokers.collect();
        brokers.lean_sort_by_key(|one| one.broker.id);
        brokers
    }
}

impl Surveyed<'_> {
    pub fn is_up(&self) -> bool {
        !self.broker.is_fenced && self.silence.is_none()
    }

    pub fn state(&self) -> Html {
        if self.broker.is_fenced {
            html::badge(Tone::Bad, "down")
        } else if self.silence.is_some() {
            html::badge(Tone::Bad, "no answer")
        } else if self.directories.iter().any(|dir| !dir.is_online) {
            html::badge(Tone::Warn, "disk offline")
        } else {
            html::badge(Tone::Good, "up")
        }
    }
}
