//! The frame around every page: the navigation, the heading, and the equivalent command.

use maud::{DOCTYPE, Html, html};

use super::{command_line, name, paragraphs};
use crate::assets;
use crate::failure::Failure;
use crate::link::Link;
use crate::pages::SECTIONS;
use crate::reply::{Notice, Page};
use crate::route::{Kind, Section};
use crate::visit::Visit;

pub fn page(visit: &Visit, page: &Page, notice: Option<&Notice>) -> Html {
    let content = html! {
        header.heading {
            div {
                @if let Some(section) = section_of(visit).filter(|section| section.routes[0].path != visit.path && section.name != page.title) {
                    a.parent href=(front_page(section)) { (section.name) }
                }
                h1 { (name(&page.title)) }
                span #summary .summary data-live { (page.summary) }
            }
            div.actions { (page.actions) }
        }
        @if !page.tabs.is_empty() {
            nav.tabs aria-label="Views" {
                @for (label, link) in &page.tabs {
                    a href=(link) aria-current=[(link.path() == visit.path).then_some("page")] { (label) }
                }
            }
        }
        @if let Some(notice) = notice {
            div.banner.good role="status" { p { (name(&notice.text)) } (command_line(&notice.command)) }
        }
        div #stale .banner.warn role="status" hidden {}
        (page.body)
        footer #same .same data-live {
            (command_line(&page.command))
            a href=(visit.here().with("json", 1)) { "JSON" }
        }
    };
    framed(
        visit,
        &page.title,
        html! { main #main data-refresh[page.is_live] { (content) } },
    )
}

pub fn failure(visit: &Visit, failure: &Failure) -> Html {
    framed(
        visit,
        failure.title(),
        html! { main #main { (explanation(failure)) } },
    )
}

pub fn explanation(failure: &Failure) -> Html {
    html! {
        div.empty.failure role="alert" {
            h1 { (failure.title()) }
            p { (paragraphs(&failure.message)) }
            p.muted { code { (failure.code) } }
        }
    }
}

/// A page without navigation, for a user who has not been admitted.
pub fn bare(title: &str, cluster_name: Option<&str>, content: Html) -> Html {
    document(
        title,
        cluster_name,
        html! { body.bare { main #main { (brand(cluster_name)) (content) } } },
    )
}

fn framed(visit: &Visit, title: &str, main: Html) -> Html {
    let current = section_of(visit).map(|section| section.name);
    let is_offered =
        |section: &&&Section| section.routes[0].kind != Kind::Records || visit.rights.may_read_records;
    let body = html! {
        body {
            a.skip href="#main" { "Skip to the content" }
            aside.side {
                (brand(Some(&visit.cluster_name)))
                nav aria-label="Sections" {
                    @for section in SECTIONS.iter().filter(is_offered) {
                        a href=(front_page(section)) aria-current=[(current == Some(section.name)).then_some("page")] {
                            (section.name)
                        }
                    }
                }
                div.account {
                    @if !visit.rights.may_change { span.badge { "read-only" } }
                    @if let Some(user) = &visit.user {
                        span.user title=(user) { (name(user)) }
                        form method="post" action="logout" data-plain { button.quiet { "Log out" } }
                    }
                    button.quiet type="button" data-time-switch hidden {}
                    button.quiet.scripted type="button" data-theme-switch { "Light or dark" }
                }
            }
            (main)
        }
    };
    document(title, Some(&visit.cluster_name), body)
}

fn document(title: &str, cluster_name: Option<&str>, body: Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (name(title)) @if let Some(cluster) = cluster_name { " · " (name(cluster)) } " · ringlog" }
                link rel="icon" href=(assets::address("icon.svg"));
                link rel="stylesheet" href=(assets::address("console.css"));
                script src=(assets::address("console.js")) {}
            }
            (body)
        }
    }
}

fn brand(cluster_name: Option<&str>) -> Html {
    html! {
        div.identity {
            a.brand href="./" { img src=(assets::address("icon.svg")) alt="" width="20" height="20"; "ringlog" }
            @if let Some(cluster) = cluster_name { span #cluster-name title=(name(cluster)) { (name(cluster)) } }
        }
    }
}

fn section_of(visit: &Visit) -> Option<&'static Section> {
    let has_page = |section: &&Section| section.routes.iter().any(|route| route.path == visit.path);
    SECTIONS.into_iter().find(has_page)
}

fn front_page(section: &Section) -> Link {
    Link::to(section.routes[0].path)
}
