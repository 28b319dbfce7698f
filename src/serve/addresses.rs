//! The end of the ready line: the URLs of the HTTP ports, for a client on this machine.

use std::net::SocketAddr;

use config::{BrokerConfig, ConsoleMode, Endpoint, ListenerTls, host_and_port};

/// Empty if there is no console.
pub fn of_console(config: &BrokerConfig, bound: Option<SocketAddr>) -> String {
    let has_console = cfg!(feature = "console") && config.console.mode != ConsoleMode::Off;
    let (true, Some(bound), Some(endpoint)) = (has_console, bound, &config.admin_listener) else {
        return String::new();
    };
    let url = url(endpoint, bound, config.admin_security.tls.as_ref());
    format!(", console at {url}/console/")
}

/// Empty if the schema registry is off, or has no port.
pub fn of_registry(config: &BrokerConfig, bound: Option<SocketAddr>) -> String {
    let url = config.registry.as_ref().and_then(|registry| {
        let endpoint = registry.listen.as_ref()?;
        Some(url(endpoint, bound?, registry.tls.as_ref()))
    });
    url.map_or_else(String::new, |url| format!(", schema registry at {url}"))
}

fn url(endpoint: &Endpoint, bound: SocketAddr, tls: Option<&ListenerTls>) -> String {
    let host = match bound.ip().is_unspecified() {
        true => "localhost",
        false => &endpoint.host,
    };
    let scheme = if tls.is_some() { "https" } else { "http" };
    format!("{scheme}://{}", host_and_port(host, bound.port()))
}
