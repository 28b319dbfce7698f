//! Connections and sockets.

use super::reason;
use crate::property::{Owner, Section, int, long, string};

pub(super) const SECTION: Section = Section {
    title: "Connections and sockets",
    intro: "Limits for one client, for one address and for all clients together.",
    owner: Owner::Broker,
    rows: &[
        long("connections.max.idle.ms")
            .default("600000")
            .ms()
            .doc("A connection without traffic for this long is closed; zero or less: never."),
        int("max.connections")
            .default("2147483647")
            .at_least(0)
            .cluster_wide()
            .per_listener()
            .doc(
                "Maximum number of client connections. Further clients wait until others have \
                 disconnected. If brokers have their own listener, its connections do not wait: the broker \
                 closes the client connection that has been idle for the longest time.",
            ),
        int("max.connections.per.ip")
            .default("2147483647")
            .at_least(0)
            .cluster_wide()
            .doc("Maximum number of connections from one address. Further ones are closed at once."),
        string("max.connections.per.ip.overrides")
            .default("")
            .cluster_wide()
            .doc("Exceptions from max.connections.per.ip, as host:count, separated by commas."),
        int("max.connection.creation.rate")
            .default("2147483647")
            .at_least(0)
            .cluster_wide()
            .per_listener()
            .doc("Maximum number of new connections per second; further clients wait."),
        int("socket.request.max.bytes")
            .default("104857600")
            .at_least(1)
            .bytes()
            .high()
            .doc("Largest request. A connection that announces more is closed."),
        int("socket.listen.backlog.size")
            .default("50")
            .at_least(1)
            .no_effect(reason::BACKLOG)
            .doc("Length of the kernel's queue of connections that the broker has not accepted yet."),
        int("socket.send.buffer.bytes")
            .default("102400")
            .bytes()
            .high()
            .no_effect(reason::KERNEL_BUFFERS)
            .doc("Send buffer of a client socket; -1: the kernel decides."),
        int("socket.receive.buffer.bytes")
            .default("102400")
            .bytes()
            .high()
            .no_effect(reason::KERNEL_BUFFERS)
            .doc("Receive buffer of a client socket; -1: the kernel decides."),
        long("socket.connection.setup.timeout.ms")
            .default("10000")
            .ms()
            .no_effect(reason::OWN_BOUNDS)
            .doc("Time to wait for a connection to another broker."),
        long("socket.connection.setup.timeout.max.ms")
            .default("30000")
            .ms()
            .no_effect(reason::OWN_BOUNDS)
            .doc("Longest time to wait for a connection to another broker after repeated failures."),
        int("queued.max.requests")
            .default("500")
            .at_least(1)
            .high()
            .no_effect(reason::REQUEST_BUDGET)
            .doc("Number of requests that may wait for a thread."),
        long("queued.max.request.bytes")
            .default("-1")
            .bytes()
            .no_effect(reason::REQUEST_BUDGET)
            .doc("Bytes of requests that may wait for a thread."),
        long("connections.max.reauth.ms")
            .default("0")
            .ms()
            .per_mechanism()
            .doc(
                "How long a SASL session is valid. Clients re-authenticate on the open connection before it ends, or are disconnected; \
                 0: as long as the connection.",
            ),
        int("connection.failed.authentication.delay.ms")
            .default("100")
            .at_least(0)
            .ms()
            .low()
            .doc("How long the answer to a failed authentication is held back. A longer delay slows down guessing."),
        int("request.timeout.ms")
            .default("30000")
            .ms()
            .high()
            .no_effect(reason::OWN_BOUNDS)
            .doc("Time that this broker waits for an answer from another one."),
    ],
};
