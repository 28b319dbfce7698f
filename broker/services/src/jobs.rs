//! Runs the requests of a service's admin API on the main thread.

use reactor::mailbox;
use reactor::sync::Budget;
use service_calls::ServiceJob;
use types::Refusal;

/// Requests of one kind that run at the same time. A guess.
const RUNNING_MAX: usize = 64;

/// Each kind has its own limit, so that dashboards cannot delay a change, or the questions that it asks other brokers.
pub enum JobKind {
    OfBroker,
    Question,
    Change,
}

/// Runs as long as the main thread. Each request has a task of its own.
pub async fn serve<Call, Response, Answer>(
    mut jobs: mailbox::Receiver<ServiceJob<Call, Response>>,
    kind_of: fn(&Call) -> JobKind,
    answer: impl Fn(Call) -> Answer,
) where
    Call: Send + 'static,
    Response: Send + 'static,
    Answer: Future<Output = Result<Response, Refusal>> + 'static,
{
    let [of_brokers, questions, changes] = [RUNNING_MAX; 3].map(Budget::new);
    while let Some(ServiceJob { call, answer: client }) = jobs.recv().await {
        let slots = match kind_of(&call) {
            JobKind::OfBroker => &of_brokers,
            JobKind::Question => &questions,
            JobKind::Change => &changes,
        };
        let Some(slot) = slots.try_reserve(1) else {
            let _client_may_be_gone = client.send(Err(Refusal::busy()));
            continue;
        };
        // Boxed, because the compiler limits the depth of types.
        let answering = Box::pin(answer(call));
        reactor::spawn(async move {
            let _client_may_be_gone = client.send(answering.await);
            drop(slot);
        })
        .detach();
    }
}
