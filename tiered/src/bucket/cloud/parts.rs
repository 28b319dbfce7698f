//! A multipart upload.

use std::collections::VecDeque;
use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryFutureExt;
use object_store::MultipartUpload;

use super::checksums::Client;
use super::lane::{Running, Worker, result_of};
use super::window::Window;
use crate::bucket::{Answer, BucketError, Parts};

/// With two, the link stays busy while the store answers one.
const SENDING_MAX: usize = 2;
/// Stores bill the parts until the abort, so it outlasts a short outage. After a longer one, the bucket's lifecycle rule removes them.
const ABORT_PAUSES_SECONDS: [u64; 5] = [0, 1, 4, 16, 64];

pub(super) struct CloudParts {
    worker: Arc<Worker>,
    /// The client that has begun the upload.
    client: Client,
    window: Arc<Window>,
    /// `None` once it is complete.
    upload: Option<Box<dyn MultipartUpload>>,
    sending: VecDeque<Running<()>>,
}

impl CloudParts {
    pub(super) fn new(
        worker: Arc<Worker>,
        client: Client,
        window: Arc<Window>,
        upload: Box<dyn MultipartUpload>,
    ) -> CloudParts {
        CloudParts {
            worker,
            client,
            window,
            upload: Some(upload),
            sending: VecDeque::new(),
        }
    }

    async fn wait_until_sending(&mut self, count_max: usize) -> Result<(), BucketError> {
        while self.sending.len() > count_max
            && let Some(oldest) = self.sending.pop_front()
        {
            result_of(oldest).await?;
        }
        Ok(())
    }
}

impl Parts for CloudParts {
    fn put_part(&mut self, pieces: Vec<Bytes>) -> Answer<'_, ()> {
        Box::pin(async move {
            self.wait_until_sending(SENDING_MAX - 1).await?;
            if let Some(upload) = &mut self.upload {
                let (permit, client) = (self.window.permit().await, self.client.clone());
                let request = upload.put_part(pieces.into_iter().collect());
                let request = request.map_err(move |error| client.write_failed(error));
                let running = self.worker.begin(permit.send(request)).await?;
                self.sending.push_back(running);
            }
            Ok(())
        })
    }

    fn complete(mut self: Box<Self>) -> Answer<'static, ()> {
        Box::pin(async move {
            self.wait_until_sending(0).await?;
            let worker = self.worker.clone();
            let request = async move {
                if let Some(upload) = &mut self.upload {
                    let completed = upload.complete().await;
                    completed.map_err(|error| self.client.write_failed(error))?;
                }
                self.upload = None;
                Ok(())
            };
            result_of(worker.begin(request).await?).await
        })
    }
}

impl Drop for CloudParts {
    fn drop(&mut self) {
        let Some(mut upload) = self.upload.take() else {
            return;
        };
        let sending = take(&mut self.sending);
        self.worker.runtime.spawn(async move {
            // A part that arrives after the abort would stay in the store.
            for part in sending {
                let _ = part.await;
            }
            for seconds in ABORT_PAUSES_SECONDS {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                if matches!(
                    upload.abort().await,
                    Ok(()) | Err(object_store::Error::NotFound { .. })
                ) {
                    return;
                }
            }
        });
    }
}
