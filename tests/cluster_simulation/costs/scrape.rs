//! Reads the metrics of simulated brokers.

use std::net::SocketAddr;

use bytes::{Bytes, BytesMut};
use reactor::sim::seeds::Violation;
use reactor::{SendChunk, Socket};

use crate::cluster::Cluster;
use crate::steps;

/// The plan of a scenario that scrapes needs this property.
pub const ADMIN_LISTENER: &str = "ringlog.admin.listener=0.0.0.0:9644";
const ADMIN_PORT: u16 = 9644;

/// The sum of a metric over these brokers and all labels.
pub fn sum(cluster: &mut Cluster, brokers: &[usize], metric: &'static str) -> Result<u64, Violation> {
    let hosts = Vec::from_iter(brokers.iter().map(|index| cluster.brokers[*index].host));
    steps::run(cluster, "the brokers are scraped", async move |_| {
        let mut pages = BytesMut::new();
        for host in hosts {
            let socket = Socket::connect(SocketAddr::new(host.ip(), ADMIN_PORT))
                .await
                .expect("the admin port");
            let request = Bytes::from_static(b"GET /metrics HTTP/1.0\r\n\r\n");
            socket.send(vec![SendChunk::Bytes(request)]).await.expect("sent");
            while socket.recv(&mut pages).await.expect("a page") > 0 {}
        }
        let pages = String::from_utf8_lossy(&pages);
        let values = pages
            .lines()
            .filter_map(|line| line.strip_prefix(metric)?.rsplit(' ').next()?.parse::<f64>().ok());
        values.reduce(|sum, value| sum + value).expect("the metric") as u64
    })
}
