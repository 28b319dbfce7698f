//! `ringlog cluster clients`.

use client::Cluster;
use net::client_list::{ClientList, ClientRow, Grouping, Order, Selection};
use serde_json::{Value, json};

use super::left_out;
use crate::{Answer, Error, Table, choice, number, request};

/// Rows without `--limit`.
pub const LIMIT: u32 = 100;

request! {
    pub struct Clients: "cluster clients" -> ClientsReport {
        broker: Option<i32> => "broker",
        /// `None`: by client.
        by: Option<By> => "by",
        search: Option<String> => "search",
        /// `None`: by bytes in.
        sort: Option<Sort> => "sort",
        limit: Option<u32> => "limit",
        internal: bool => "internal",
    }
}

choice! { pub enum By { Client = "client", Connection = "connection", Software = "software" } }
choice! { pub enum Sort { In = "in", Out = "out", Connections = "connections", Name = "name" } }

pub struct ClientsReport {
    pub list: ClientList,
    pub table: Table,
}

impl Clients {
    async fn ask(&self, cluster: &Cluster) -> Result<Answer<ClientsReport>, Error> {
        let selection = self.selection();
        let client::Clients { list, missing } = cluster.clients(self.broker, &selection).await?;
        let table = table(&list.rows, selection.by);
        let json = json!({
            "rows": table.to_json(),
            "omitted_connections": list.omitted_count,
            "internal_connections": list.internal_count,
            "missing": left_out::json(&missing),
        });
        Ok(Answer::new(json, ClientsReport { list, table }).warning(left_out::warnings(&missing)))
    }

    fn selection(&self) -> Selection {
        Selection {
            by: match self.by.unwrap_or(By::Client) {
                By::Client => Grouping::Client,
                By::Connection => Grouping::Connection,
                By::Software => Grouping::Software,
            },
            search: self.search.clone().unwrap_or_default(),
            order: match self.sort.unwrap_or(Sort::In) {
                Sort::In => Order::BytesIn,
                Sort::Out => Order::BytesOut,
                Sort::Connections => Order::Connections,
                Sort::Name => Order::Name,
            },
            limit: self.limit.unwrap_or(LIMIT) as usize,
            hides_internal: !self.internal,
        }
    }
}

fn table(rows: &[ClientRow], by: Grouping) -> Table {
    let names: &[&str] = match by {
        Grouping::Software => &["SOFTWARE", "VERSION", "CONNECTIONS"],
        Grouping::Client => &[
            "PRINCIPAL",
            "CLIENT ID",
            "SOFTWARE",
            "VERSION",
            "ADDRESS",
            "CONNECTIONS",
        ],
        Grouping::Connection => &[
            "PRINCIPAL",
            "CLIENT ID",
            "SOFTWARE",
            "VERSION",
            "ADDRESS",
            "BROKER",
            "LISTENER",
            "AGE",
        ],
    };
    let mut table = Table::new([names, &["IN/S", "OUT/S"]].concat())
        .with_unit(&["IN/S", "OUT/S"], number::bytes)
        .with_unit(&["AGE"], number::age)
        .with_key("IN/S", "bytes_in_per_second")
        .with_key("OUT/S", "bytes_out_per_second")
        .with_key("AGE", "age_ms");
    let text = |text: &String| if text.is_empty() { Value::Null } else { json!(text) };
    for row in rows {
        let who = &row.who;
        let mut cells = match by {
            Grouping::Software => Vec::from([&who.software, &who.version].map(text)),
            Grouping::Client | Grouping::Connection => Vec::from(
                [
                    &who.principal,
                    &who.client_id,
                    &who.software,
                    &who.version,
                    &who.address,
                ]
                .map(text),
            ),
        };
        match by {
            Grouping::Connection => cells.extend([json!(who.broker), text(&who.listener), json!(row.age_ms)]),
            Grouping::Client | Grouping::Software => cells.push(json!(row.connection_count)),
        }
        cells.extend([json!(row.bytes_in), json!(row.bytes_out)]);
        table.row(cells);
    }
    table
}
