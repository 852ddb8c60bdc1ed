//! Processes pipelined requests concurrently.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll};

/// Concurrent requests, whose results are returned in the order of the requests.
pub(super) struct Pipeline<F: Future> {
    requests: VecDeque<Pipelined<F>>,
}

struct Pipelined<F: Future> {
    work: Pin<Box<F>>,
    result: Option<F::Output>,
}

impl<F: Future> Pipeline<F> {
    /// Creates a pipeline. The requests start when it is polled.
    pub(super) fn new(requests: impl Iterator<Item = F>) -> Self {
        let requests = requests.map(|work| Pipelined { work: Box::pin(work), result: None });
        Self { requests: requests.collect() }
    }

    /// Waits for the result of the first request. Returns `None` if no request is left.
    pub(super) async fn next(&mut self) -> Option<F::Output> {
        poll_fn(|context| {
            if self.requests.front().is_some_and(|first| first.result.is_none()) {
                self.poll(context);
            }
            match self.next_if_ready() {
                None if !self.requests.is_empty() => Poll::Pending,
                result => Poll::Ready(result),
            }
        })
        .await
    }

    /// Returns the result of the first request if it is complete.
    pub(super) fn next_if_ready(&mut self) -> Option<F::Output> {
        let result = self.requests.front_mut()?.result.take()?;
        self.requests.pop_front();
        Some(result)
    }

    /// Waits for another future while the requests continue: one of them may hold a resource that
    /// `other` needs.
    pub(super) async fn meanwhile<T>(&mut self, other: impl Future<Output = T>) -> T {
        let mut other = pin!(other);
        poll_fn(|context| {
            let other = other.as_mut().poll(context);
            if other.is_pending() {
                self.poll(context);
            }
            other
        })
        .await
    }

    /// Requests are first polled in their order, so the effects of their first steps are in order
    /// as well.
    fn poll(&mut self, context: &mut Context<'_>) {
        for request in self.requests.iter_mut().filter(|request| request.result.is_none()) {
            if let Poll::Ready(result) = request.work.as_mut().poll(context) {
                request.result = Some(result);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn results_come_in_order_and_wait_for_none_behind_them() {
        let (replies, requests): (Vec<_>, Vec<_>) =
            (0..3).map(|_| oneshot::channel::<u8>()).unzip();
        let [first, second, third] = replies.try_into().unwrap();
        let mut pipeline = Pipeline::new(requests.into_iter());
        second.send(2).unwrap();
        assert_eq!(pipeline.meanwhile(tokio::task::yield_now()).await, ());
        assert_eq!(pipeline.next_if_ready(), None);
        first.send(1).unwrap();
        assert_eq!(pipeline.next().await, Some(Ok(1)));
        assert_eq!(pipeline.next_if_ready(), Some(Ok(2)));
        assert_eq!(pipeline.next_if_ready(), None, "the third has no result");
        drop(third);
        assert!(pipeline.next().await.unwrap().is_err());
        assert_eq!(pipeline.next().await, None);
    }

    #[tokio::test]
    async fn requests_go_on_while_an_answer_is_sent() {
        let (reply, sent) = oneshot::channel();
        let request = async move { reply.send(()) };
        let mut pipeline = Pipeline::new(std::iter::once(request));
        assert_eq!(pipeline.meanwhile(sent).await, Ok(()));
    }
}
