//! Limits how quickly each address may connect (KIP-612). Pure: no sockets, no clock.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use metadata::client_quota::{Accounts, Rate};
use reactor::Instant;

/// Addresses that have connected in the last seconds. A guess.
const ADDRESSES_MAX: usize = 10_000;
/// No connection is held for longer, as in Kafka.
const DELAY_MAX: Duration = Duration::from_secs(1);

/// New connections per second that an address may open.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RateLimits {
    /// For addresses that are not in `by_ip`.
    pub default: Option<f64>,
    pub by_ip: BTreeMap<IpAddr, f64>,
}

#[derive(Debug)]
pub struct ConnectionRates {
    limits: RateLimits,
    opened: Accounts<IpAddr, Rate>,
}

/// The address opens connections too quickly.
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
#[error("its address opens more than {per_second} connections per second (connection_creation_rate)")]
pub struct TooQuick {
    pub per_second: f64,
    /// The connection is closed after this time, so that the client does not try again at once.
    pub delay: Duration,
}

impl Default for ConnectionRates {
    fn default() -> Self {
        ConnectionRates {
            limits: RateLimits::default(),
            opened: Accounts::new(ADDRESSES_MAX),
        }
    }
}

impl ConnectionRates {
    pub fn set_limits(&mut self, limits: RateLimits) {
        self.limits = limits;
    }

    /// Counts a new connection, unless it is one too many.
    pub fn open(&mut self, now: Instant, ip: IpAddr) -> Result<(), TooQuick> {
        let ip = ip.to_canonical();
        let Some(per_second) = self.limits.by_ip.get(&ip).copied().or(self.limits.default) else {
            return Ok(());
        };
        let opened = self.opened.open(now, &ip);
        opened.record(now, 1.0);
        let delay = opened.delay(now, per_second).min(DELAY_MAX);
        if delay.is_zero() {
            return Ok(());
        }
        opened.record(now, -1.0);
        Err(TooQuick { per_second, delay })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a client that reconnects in a loop keeps the broker from all others.
    #[test]
    fn an_address_that_connects_too_quickly_is_rejected() {
        let mut rates = ConnectionRates::default();
        let (quick, other): (IpAddr, IpAddr) = ([10, 0, 0, 1].into(), [10, 0, 0, 2].into());
        let now = Instant::default() + Duration::from_secs(100);
        assert_eq!(rates.open(now, quick), Ok(()));
        rates.set_limits(RateLimits {
            default: Some(5.0),
            by_ip: [(other, 100.0)].into(),
        });
        let opened = (0..80).filter(|_| rates.open(now, quick).is_ok()).count();
        assert_eq!(opened, 50, "ten seconds' worth at once");
        let delay = Duration::from_millis(200);
        let per_second = 5.0;
        assert_eq!(
            rates.open(now, "::ffff:10.0.0.1".parse().unwrap()),
            Err(TooQuick { per_second, delay })
        );
        assert!((0..80).all(|_| rates.open(now, other).is_ok()));
        assert_eq!(rates.open(now + Duration::from_secs(11), quick), Ok(()));
    }
}
