//! The connection slots of the HTTP ports. Their descriptors are not available to Kafka's clients.

use std::time::Duration;

#[derive(Clone, Copy, Debug)]
pub struct HttpLimits {
    /// Connections that wait for their first request, or get one short answer.
    pub short: usize,
    /// While slots for short connections are scarce, a client must send its first request in this time.
    pub crowded_timeout: Duration,
    pub kept: usize,
    /// Slots for kept connections per address. All clients behind one proxy share them.
    pub kept_per_address: usize,
}

impl HttpLimits {
    pub const ADMIN: HttpLimits = HttpLimits {
        short: 64,
        // Browsers open connections that they never use.
        crowded_timeout: Duration::from_millis(250),
        // A guess: forty browsers with six connections each.
        kept: 256,
        kept_per_address: 96,
    };

    /// A guess: hundreds of applications, many of them behind one proxy. The requests of all connections fit the mailbox of the thread.
    pub const REGISTRY: HttpLimits = HttpLimits {
        short: 256,
        // Applications start together, and the first TLS handshake of a JVM is slow.
        crowded_timeout: Duration::from_secs(2),
        kept: 768,
        kept_per_address: 384,
    };

    pub(crate) fn connection_count(&self) -> usize {
        self.short + self.kept
    }

    /// Shrinks all numbers of slots alike, so that at most `connection_count` connections are open.
    pub(crate) fn within(self, connection_count: usize) -> HttpLimits {
        let wanted = self.connection_count();
        let shrink = |count: usize| (count * connection_count.min(wanted) / wanted).max(1);
        HttpLimits {
            short: shrink(self.short),
            kept: shrink(self.kept),
            kept_per_address: shrink(self.kept_per_address),
            ..self
        }
    }
}
