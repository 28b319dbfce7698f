//! Makes the stream of a response from a future that writes it. The future runs only while the browser reads.

use std::cell::Cell;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;

use bytes::Bytes;
use futures_util::{StreamExt, future, stream};

use crate::failure::Failure;
use crate::reply::Chunks;

#[derive(Clone, Default)]
pub struct Writer(Rc<Cell<Option<Bytes>>>);

impl Writer {
    /// Returns when the response wants the next chunk.
    pub async fn send(&self, chunk: impl Into<Bytes>) {
        self.0.set(Some(chunk.into()));
        // No waker is needed: the stream returns this chunk, and its reader polls again for the next one.
        let mut is_taken = false;
        poll_fn(|_| match std::mem::replace(&mut is_taken, true) {
            true => Poll::Ready(()),
            false => Poll::Pending,
        })
        .await;
        reactor::yield_turn().await;
    }
}

/// Runs `write` up to its first chunk, which may be empty. A failure before it still gets a status and a page.
pub async fn written_by<F>(write: impl FnOnce(Writer) -> F) -> Result<Chunks, Failure>
where
    F: Future<Output = Result<(), Failure>> + 'static,
{
    let writer = Writer::default();
    let mut writing = Some(Box::pin(write(writer.clone())));
    let mut chunks = stream::poll_fn(move |context| {
        let Some(future) = &mut writing else {
            return Poll::Ready(None);
        };
        match future.as_mut().poll(context) {
            Poll::Pending => writer
                .0
                .take()
                .map_or(Poll::Pending, |chunk| Poll::Ready(Some(Ok(chunk)))),
            Poll::Ready(outcome) => {
                writing = None;
                Poll::Ready(outcome.err().map(Err))
            }
        }
    });
    let first = chunks.next().await.transpose()?;
    let all = stream::iter(first.map(Ok)).chain(chunks);
    let has_content = |chunk: &Result<Bytes, _>| future::ready(!chunk.as_ref().is_ok_and(Bytes::is_empty));
    Ok(all.filter(has_content).boxed_local())
}
