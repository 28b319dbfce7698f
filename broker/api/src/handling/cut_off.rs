//! Makes the clients of a broker that is cut off ask another broker.
//!
//! Java's client and librdkafka prefer an open connection for their questions. They would ask the one broker that cannot learn the new
//! leader for ever.

use net::connection::{ConnectionContext, Reply};

/// Tools ask once or twice, and must work on the last broker of a cluster. Clients that retry use these up within two seconds.
const ANSWERS_MAX: u8 = 3;

/// Counts an answer that lacks a leader because this broker is cut off. `Some`: close the connection instead.
pub fn count_answer(connection: &ConnectionContext) -> Option<Reply> {
    let count = &connection.cut_off_answers;
    count.set(count.get().saturating_add(1));
    (count.get() > ANSWERS_MAX)
        .then(|| Reply::refuse("this broker is cut off: another one may know the leader"))
}
