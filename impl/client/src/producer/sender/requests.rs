//! The pending requests of a sender.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

/// Requests in progress. They are polled in order, so requests to the same node are also sent in
/// order.
pub(super) struct Requests<R>(Vec<Pin<Box<dyn Future<Output = R> + Send>>>);

impl<R> Requests<R> {
    pub(super) fn new() -> Self {
        Self(Vec::new())
    }

    pub(super) fn push(&mut self, request: impl Future<Output = R> + Send + 'static) {
        self.0.push(Box::pin(request));
    }

    /// Waits for any response.
    pub(super) async fn next(&mut self) -> R {
        poll_fn(|context| {
            for index in 0..self.0.len() {
                if let Poll::Ready(response) = self.0[index].as_mut().poll(context) {
                    drop(self.0.remove(index));
                    return Poll::Ready(response);
                }
            }
            Poll::Pending
        })
        .await
    }
}
