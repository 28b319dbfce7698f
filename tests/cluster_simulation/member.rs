//! A client that knows the cluster's secret, and so can send the requests of a broker.

use std::net::SocketAddr;

use net::member_proof::{Keys, SECRET_BYTES, prove};
use net::transport::Transport;

use crate::cluster::Cluster;

/// The address of a broker, and the secret that it demands.
#[derive(Clone, Copy)]
pub struct MemberAccess {
    address: SocketAddr,
    secret: [u8; SECRET_BYTES],
}

impl MemberAccess {
    /// Reads the secret from the separate store. `broker` is an index.
    pub fn to(cluster: &Cluster, broker: usize) -> MemberAccess {
        let mut stored = cluster.store.backup().into_iter();
        let (_, value) = stored
            .find(|(key, _)| key.ends_with("/secret"))
            .expect("a secret");
        let text = String::from_utf8(value).expect("a text");
        let (_, digits) = text.split_once("secret=").expect("its field");
        MemberAccess {
            address: cluster.addresses()[broker],
            secret: std::array::from_fn(|at| {
                u8::from_str_radix(&digits[2 * at..2 * at + 2], 16).expect("a byte")
            }),
        }
    }

    pub async fn connect(self) -> Transport {
        let transport = Transport::connect(self.address)
            .await
            .expect("the broker listens");
        let keys = Keys {
            current: &self.secret,
            other: None,
            earlier: None,
        };
        prove(&transport, keys).await.expect("the broker has this secret");
        transport
    }
}
