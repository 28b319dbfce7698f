//! The section Clients: the connected clients of the cluster, or of one broker.

use maud::{Html, html};
use net::client_list::ClientRow;
use operations::cluster::{Clients, ClientsBy as By, ClientsSort as Sort};
use operations::{Choice, number};

use crate::html::list::List;
use crate::html::{self, Tone, form};
use crate::reply::{Outcome, Page};
use crate::route::{Section, route};
use crate::visit::Visit;

pub const SECTION: Section = Section {
    name: "Clients",
    routes: &[route!(View "clients" => show)],
};

/// Ten pages of the list. The brokers search all connections, and return those with the largest numbers.
const ROWS_MAX: u32 = 1000;

async fn show(visit: &Visit) -> Outcome {
    let query = &visit.query;
    let by = By::ALL
        .iter()
        .copied()
        .find(|by| query.get("by") == Some(by.word()));
    let command = Clients {
        broker: query.number("broker")?,
        by,
        search: query.get("clients.q").map(str::to_owned),
        sort: query
            .get("clients.sort")
            .map(|column| match column.trim_start_matches('-') {
                "out" => Sort::Out,
                "connections" => Sort::Connections,
                _ => Sort::In,
            }),
        limit: Some(ROWS_MAX),
        internal: query.has("internal"),
    };
    let answer = visit.run(&command).await?;
    let list = &answer.value.list;
    let body = html! {
        (table(visit, &list.rows, by.unwrap_or(By::Client)))
        div #remarks data-live {
            @if list.omitted_count > 0 {
                p.unavailable { "Not listed: " (html::counted(list.omitted_count as usize, "more connection")) ". A search covers them, too, and so does sorting by the largest number." }
            }
            @if list.internal_count > 0 {
                p.remark { "Not listed: " (html::counted(list.internal_count as usize, "internal connection")) " between the brokers." }
            }
            @for warning in &answer.warnings { (html::banner(Tone::Warn, html::name(warning))) }
        }
    };
    let title = command
        .broker
        .map_or_else(|| "Clients".to_owned(), |id| format!("Clients of broker {id}"));
    Ok(Page::new(title, command, answer.json, body).live().into())
}

fn table(visit: &Visit, rows: &[ClientRow], by: By) -> Html {
    let shown = |text: &String| html::optional(Some(text).filter(|text| !text.is_empty()));
    let mut list = List::new("clients", rows);
    if by != By::Software {
        list = list
            .text(
                "Client id",
                |row| &row.who.client_id,
                move |row| shown(&row.who.client_id),
            )
            .text(
                "Principal",
                |row| &row.who.principal,
                move |row| shown(&row.who.principal),
            )
            .word(
                "Address",
                |row| &row.who.address,
                |row| html! { code { (html::name(&row.who.address)) } },
            );
    }
    list = list
        .text(
            "Software",
            |row| &row.who.software,
            move |row| shown(&row.who.software),
        )
        .text(
            "Version",
            |row| &row.who.version,
            move |row| shown(&row.who.version),
        );
    list = match by {
        By::Connection => list
            .column("Broker", |row| html::optional(row.who.broker))
            .word(
                "Listener",
                |row| &row.who.listener,
                move |row| shown(&row.who.listener),
            )
            .column("Age", |row| html! { (html::age(row.age_ms)) }),
        By::Client | By::Software => {
            list.number("Connections", |row| Some(row.connection_count), number::grouped)
        }
    };
    let choices = By::ALL.iter().map(|by| (by.word(), format!("by {}", by.word())));
    let controls = html! {
        label.check { span.muted { "Rows" } (form::select("by", by.word(), choices)) }
        (form::checkbox("internal", visit.query.has("internal"), "Internal connections"))
    };
    list.number("In", |row| Some(row.bytes_in), html::bytes_per_second)
        .ahead()
        .number("Out", |row| Some(row.bytes_out), html::bytes_per_second)
        .sorted_by("In")
        .controls(&["by", "internal"], controls)
        .render(visit, html! { p.unavailable { "No clients match this search." } })
}
