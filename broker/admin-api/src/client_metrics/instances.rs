//! The clients that send metrics: when each may ask and push, by Kafka's rules, and its last samples.
//!
//! Invariants: `bytes` is the length of all samples, at most `BYTES_MAX`. There are at most `INSTANCES_MAX` instances.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use engine::batch::Codec;
use reactor::Instant;
use types::ErrorCode;
use uuid::Uuid;

use super::wanted::Wanted;

/// Kafka's number. Beyond it, a new instance replaces another one, which loses only its last samples.
const INSTANCES_MAX: usize = 16_384;
/// Memory for samples. A guess: all metrics of a thousand producers. Beyond it, pushes are rejected.
const BYTES_MAX: usize = 16 << 20;
/// As in Kafka, an instance is forgotten after three intervals without a request, but not before this time.
const KEPT_AT_LEAST: Duration = Duration::from_secs(60);
/// Time between two searches for such instances.
const SWEEP_EVERY: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub struct Instances {
    by_id: BTreeMap<Uuid, Instance>,
    bytes: usize,
    next_sweep: Instant,
}

/// The fields of a PushTelemetry beside its metrics.
#[derive(Clone, Copy, Debug)]
pub struct Push {
    pub subscription_id: i32,
    /// `None`: an unknown one.
    pub codec: Option<Codec>,
    /// The client is closing.
    pub is_last: bool,
}

#[derive(Debug, Default)]
struct Instance {
    subscription_id: i32,
    /// The earliest time for the next request of each kind.
    next_subscription: Instant,
    next_push: Instant,
    has_ended: bool,
    expires: Instant,
    samples: Arc<str>,
}

impl Instances {
    /// Admits a GetTelemetrySubscriptions.
    ///
    /// # Errors
    /// THROTTLING_QUOTA_EXCEEDED: the client has asked or pushed within its interval, and nothing has changed.
    pub fn subscribe(&mut self, now: Instant, id: Uuid, wanted: &Wanted) -> Result<(), ErrorCode> {
        let instance = self.instance(now, id, wanted);
        if now < instance.next_subscription {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        instance.next_subscription = now + wanted.interval;
        // Clients spread their first pushes, from half of the interval on.
        instance.next_push = now;
        Ok(())
    }

    /// Admits a PushTelemetry, and returns its codec.
    ///
    /// # Errors
    /// The code for the client.
    pub fn admit(&mut self, now: Instant, id: Uuid, wanted: &Wanted, push: Push) -> Result<Codec, ErrorCode> {
        let instance = self.instance(now, id, wanted);
        if instance.has_ended {
            return Err(ErrorCode::InvalidRequest);
        }
        if now < instance.next_push && !push.is_last {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        instance.has_ended = push.is_last;
        instance.next_push = now + wanted.interval;
        // After these two errors, the client has to ask for its subscription at once.
        instance.next_subscription = now;
        if push.subscription_id != wanted.subscription_id {
            return Err(ErrorCode::UnknownSubscriptionId);
        }
        let codec = push.codec.ok_or(ErrorCode::UnsupportedCompressionType)?;
        instance.next_subscription = instance.next_push;
        Ok(codec)
    }

    /// Replaces the samples of an instance whose push was admitted.
    ///
    /// # Errors
    /// THROTTLING_QUOTA_EXCEEDED if the memory is full. Clients try again after their interval.
    pub fn keep(&mut self, id: Uuid, samples: String) -> Result<(), ErrorCode> {
        let Some(instance) = self.by_id.get_mut(&id) else {
            return Ok(()); // replaced meanwhile
        };
        self.bytes -= std::mem::take(&mut instance.samples).len();
        if self.bytes + samples.len() > BYTES_MAX {
            return Err(ErrorCode::ThrottlingQuotaExceeded);
        }
        self.bytes += samples.len();
        instance.samples = samples.into();
        Ok(())
    }

    pub fn samples(&mut self, now: Instant) -> Vec<Arc<str>> {
        self.sweep(now);
        self.by_id
            .values()
            .map(|instance| instance.samples.clone())
            .collect()
    }

    /// Finds or adds an instance. It starts again if other metrics are wanted of it now.
    fn instance(&mut self, now: Instant, id: Uuid, wanted: &Wanted) -> &mut Instance {
        self.sweep(now);
        if self.by_id.len() >= INSTANCES_MAX && !self.by_id.contains_key(&id) {
            // Ids are random, so this is a random choice.
            let next = self
                .by_id
                .range(id..)
                .chain(&self.by_id)
                .map(|(id, _)| *id)
                .next();
            let replaced = next.and_then(|next| self.by_id.remove(&next));
            self.bytes -= replaced.map_or(0, |instance| instance.samples.len());
        }
        let instance = self.by_id.entry(id).or_default();
        if instance.subscription_id != wanted.subscription_id {
            self.bytes -= std::mem::take(instance).samples.len();
            instance.subscription_id = wanted.subscription_id;
        }
        instance.expires = now + KEPT_AT_LEAST.max(wanted.interval * 3);
        instance
    }

    fn sweep(&mut self, now: Instant) {
        if now >= self.next_sweep {
            self.next_sweep = now + SWEEP_EVERY;
            self.by_id.retain(|_, instance| now < instance.expires);
            self.bytes = self.by_id.values().map(|instance| instance.samples.len()).sum();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: Uuid = Uuid::from_u128(7);
    const TOO_EARLY: Option<ErrorCode> = Some(ErrorCode::ThrottlingQuotaExceeded);
    const PUSH: Push = Push {
        subscription_id: 1,
        codec: Some(Codec::Zstd),
        is_last: false,
    };

    fn at(seconds: u64) -> Instant {
        Instant::default() + Duration::from_secs(seconds)
    }

    fn wanted(subscription_id: i32) -> Wanted {
        Wanted {
            subscription_id,
            prefixes: ["*".to_owned()].into(),
            interval: Duration::from_secs(10),
        }
    }

    /// Breaks in production: a client pushes in a loop, or loses its first or last metrics.
    #[test]
    fn a_client_pushes_once_in_its_interval() {
        let (mut instances, wanted) = (Instances::default(), wanted(1));
        assert_eq!(instances.subscribe(at(0), ID, &wanted), Ok(()));
        assert_eq!(instances.subscribe(at(1), ID, &wanted).err(), TOO_EARLY);
        let mut push = |seconds, is_last| {
            instances
                .admit(at(seconds), ID, &wanted, Push { is_last, ..PUSH })
                .err()
        };
        assert_eq!(
            [push(5, false), push(14, false), push(15, false)],
            [None, TOO_EARLY, None]
        );
        assert_eq!(
            [push(16, true), push(40, false)],
            [None, Some(ErrorCode::InvalidRequest)]
        );
    }

    /// Breaks in production: a client never learns of a changed subscription.
    #[test]
    fn a_client_asks_again_after_a_change() {
        let mut instances = Instances::default();
        instances.admit(at(0), ID, &wanted(1), PUSH).unwrap();
        instances.keep(ID, "old 1\n".to_owned()).unwrap();
        let outdated = instances.admit(at(1), ID, &wanted(2), PUSH);
        assert_eq!(
            (outdated, instances.bytes),
            (Err(ErrorCode::UnknownSubscriptionId), 0)
        );
        assert_eq!(instances.subscribe(at(1), ID, &wanted(2)), Ok(()));
        let unknown = Push { codec: None, ..PUSH };
        let unknown = instances.admit(at(2), ID, &wanted(1), unknown);
        assert_eq!(unknown, Err(ErrorCode::UnsupportedCompressionType));
        assert_eq!(instances.subscribe(at(2), ID, &wanted(1)), Ok(()));
    }

    /// Breaks in production: clients that come and go fill the memory.
    #[test]
    fn instances_and_samples_are_bounded() {
        let (mut instances, wanted) = (Instances::default(), wanted(1));
        for number in 0..=INSTANCES_MAX {
            instances
                .subscribe(at(0), Uuid::from_u128(100 + number as u128), &wanted)
                .unwrap();
        }
        assert_eq!(instances.by_id.len(), INSTANCES_MAX);
        assert_eq!(
            instances.keep(Uuid::from_u128(101), "x".repeat(BYTES_MAX)),
            Ok(())
        );
        assert_eq!(
            instances.keep(Uuid::from_u128(102), "x".to_owned()).err(),
            TOO_EARLY
        );
        assert_eq!(instances.samples(at(59)).len(), INSTANCES_MAX);
        assert_eq!((instances.samples(at(60)).len(), instances.bytes), (0, 0));
    }
}
