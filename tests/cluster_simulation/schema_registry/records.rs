//! Produces with an id that was just registered, to a topic that demands known ids.

use std::time::Duration;

use engine::batch::BatchBuilder;
use kafka_protocol::protocol::StrBytes;
use net::produce::{ProducePartition, ProduceRequest, ProduceTopic};
use types::{ErrorCode, Offset, Timestamp};

use super::history::{History, Registered};
use crate::access::{Access, Leaders, TOPIC};
use crate::invariants::{ID_ACCEPTED, REQUEST_ORDER};

/// Longer than a leader waits for the registry.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Sends a record with the id, and a tombstone behind it, which needs no id. `None` if there is no answer.
pub async fn produce(
    access: &Access,
    leaders: &Leaders,
    partition: usize,
    history: &History,
    registered: &Registered,
) -> Option<()> {
    let (leader, _) = leaders.of(partition)?;
    let client = access.client(leader).await.ok()?;
    let value = schemas::frame::write(registered.id, b"");
    let exchange = async {
        let mut sent = Vec::new();
        for value in [Some(&value[..]), None] {
            sent.push(
                client
                    .send_produce(request(leaders, partition, value))
                    .await
                    .ok()??,
            );
        }
        let mut answers = Vec::new();
        for pending in sent {
            let response = pending.answer().await.ok()?;
            let answer = response.responses.first()?.partition_responses.first()?;
            answers.push((ErrorCode::from_code(answer.error_code), answer.base_offset));
        }
        Some(answers)
    };
    let Ok(Some(answers)) = reactor::timeout(TIMEOUT, exchange).await else {
        access.forget(leader);
        return None;
    };
    match answers[..] {
        [(ErrorCode::InvalidRecord, _), _] => {
            history.missed(
                ID_ACCEPTED,
                registered,
                &format!("broker {} rejects a record", leader + 1),
            );
        }
        [(ErrorCode::None, first), (ErrorCode::None, second)] if second < first => {
            let text = format!("{registered:?}: its record has offset {first}, and the next one {second}");
            history.violate(REQUEST_ORDER, text);
        }
        _ => {}
    }
    Some(())
}

fn request(leaders: &Leaders, partition: usize, value: Option<&[u8]>) -> ProduceRequest {
    let mut batch = BatchBuilder::new(Offset(0));
    batch.append(Timestamp(reactor::wall_ms()), None, value);
    let topic = ProduceTopic {
        name: StrBytes::from_static_str(TOPIC),
        topic_id: leaders.topic_id,
        partitions: vec![ProducePartition {
            index: partition as i32,
            records: Some(batch.build().expect("a batch of one record")),
        }],
    };
    ProduceRequest {
        transactional_id: None,
        acks: -1,
        timeout_ms: 1_500,
        topics: vec![topic],
    }
}
