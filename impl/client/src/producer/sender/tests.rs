use std::sync::{Mutex, mpsc};

use kraftig_server::dev::DevNode;
use tokio::sync::Notify;

use super::*;
use crate::producer::buffers::Buffers;
use crate::{Bootstrap, Delivery, HostPort, NewRecord, ProducerOptions};

#[tokio::test]
async fn an_expired_batch_is_reported_after_the_one_in_flight() {
    let node = DevNode::start(&[]).unwrap();
    let port = node.bootstrap_servers().rsplit_once(':').unwrap().1.parse().unwrap();
    let bootstrap = Bootstrap::Brokers(vec![HostPort { host: "127.0.0.1".to_owned(), port }]);
    let (report, reports) = mpsc::channel();
    let shared = Arc::new(Shared {
        topic: "t".into(),
        options: ProducerOptions { linger: Duration::ZERO, ..ProducerOptions::default() },
        buffers: Mutex::new(Buffers::new()),
        work: Notify::new(),
        delivered: Notify::new(),
        on_delivery: Box::new(move |delivery: Delivery<u8>| report.send(delivery).unwrap()),
        transactions: None,
    });
    let client = Arc::new(Client::new(bootstrap, Options::default()));
    let mut sender = Sender::start(client, shared.clone()).await.unwrap();
    let add = |tag| shared.buffers().push(0, &NewRecord::default(), 0, 100, tag, 1000);
    add(1);
    sender.send_due();
    add(2);

    let late = Instant::now() + 2 * shared.options.delivery_timeout;
    sender.expire(late);
    assert!(reports.try_recv().is_err(), "the first batch may still be written");
    let completion = sender.requests.next().await;
    sender.complete(completion);
    sender.expire(late);
    let [first, second]: [_; 2] = reports.try_iter().collect::<Vec<_>>().try_into().unwrap();
    assert_eq!((first.tags, second.tags), (vec![1], vec![2]));
    assert!(matches!(second.result, Err(ProduceError::Expired { .. })));
    assert!(shared.buffers().is_empty());
}
