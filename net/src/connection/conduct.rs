//! How the requests of an API share their connection. A connection knows nothing else of an API.

/// Which requests run at the same time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Order {
    /// The next request begins once this one is answered.
    #[default]
    Alone,
    /// Runs beside other pipelined requests. Their handlers begin in the order of the requests.
    Pipelined,
}

/// How long a request may take, and whether it ends with its connection.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Wait {
    /// The request runs to its end, even if the client closes the connection.
    #[default]
    Short,
    /// The request waits as long as the client wants, and changes nothing. So it ends with the connection.
    /// Otherwise the requests of clients that have gone would pile up.
    ForData,
    /// The request waits for other clients, which need it to run to its end. But the connection closes
    /// without it. Otherwise each client that joins a group and goes away would hold a descriptor until the
    /// rebalance is over, perhaps for weeks.
    ForOthers,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Conduct {
    pub order: Order,
    pub wait: Wait,
}
