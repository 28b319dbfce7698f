//! Connections by name on simulated machines, whose name server is slow.

use std::io::ErrorKind;
use std::rc::Rc;

use super::*;
use crate::sim::{HostId, World, WorldConfig};
use crate::{Listener, Socket};

const PORT: u16 = 9092;
const SLOW: Duration = Duration::from_secs(5);
/// The timeout of a caller during a failover.
const BRIEFLY: Duration = Duration::from_millis(100);

/// Runs the client beside the servers "one" and "two".
fn run<F: Future<Output = ()> + 'static>(client: impl FnOnce(Rc<World>, [HostId; 3]) -> F) {
    let world = Rc::new(World::new(WorldConfig::new(1)));
    let hosts = ["one", "two", "client"].map(|name| world.add_host(name));
    for host in &hosts[..2] {
        world.start(*host, "server", async {
            let listener = Listener::bind(([0, 0, 0, 0], PORT).into()).expect("a free port");
            while listener.accept().await.is_ok() {}
        });
    }
    world.run_for(BRIEFLY).expect("not stuck");
    let client = world.start(hosts[2], "client", client(world.clone(), hosts));
    let has_ended = world
        .run_until_ended(client, world.now() + SLOW * 100)
        .expect("not stuck");
    assert!(has_ended && world.panics().is_empty(), "{:?}", world.panics());
}

async fn reach(host: &str, within: Duration) -> Result<IpAddr, ErrorKind> {
    let connect = |address: SocketAddr| async move { Socket::connect(address).await.map(|_| address.ip()) };
    let connected = timeout(within, connect_to_host(host, PORT, connect)).await;
    connected
        .map_err(|_| ErrorKind::TimedOut)?
        .map_err(|error| error.kind())
}

/// Breaks in production: while the name server is slower than an election's timeout, no broker reaches another one.
#[test]
fn a_slow_lookup_serves_later_callers() {
    run(async |world, [one, two, _]| {
        world.set_name_delay(one, SLOW);
        assert_eq!(reach("one", BRIEFLY).await, Err(ErrorKind::TimedOut));
        assert_eq!(reach("two", BRIEFLY).await, Ok(two.ip()));
        assert_eq!(reach("none", BRIEFLY).await, Err(ErrorKind::AddrNotAvailable));
        sleep(SLOW * 10).await;
        assert_eq!(reach("one", BRIEFLY).await, Ok(one.ip()));
    });
}

/// Breaks in production: brokers keep connecting to the former address of a restarted pod.
#[test]
fn a_moved_name_is_followed() {
    run(async |world, [one, two, client]| {
        refresh_name("one");
        world.move_name(one, two);
        assert_eq!(reach("one", BRIEFLY).await, Ok(two.ip()));

        world.set_name_delay(one, SLOW);
        world.move_name(one, one);
        world.partition(client, two);
        assert_eq!(reach("one", SLOW * 2).await, Ok(one.ip()));
    });
}

/// Breaks in production: the controller takes a broker that has moved for dead, and two brokers lead.
#[test]
fn only_a_current_address_can_refuse() {
    run(async |world, [one, ..]| {
        world.set_refuses(one, true);
        assert_eq!(reach("one", BRIEFLY).await, Err(ErrorKind::ConnectionRefused));
        world.set_name_delay(one, SLOW);
        sleep(CURRENT_FOR).await;
        assert_eq!(reach("one", BRIEFLY).await, Err(ErrorKind::HostUnreachable));
    });
}
