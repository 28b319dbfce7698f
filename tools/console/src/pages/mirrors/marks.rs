//! Tells the pages of topics which ones are read-only mirrors.

use std::collections::BTreeMap;
use std::rc::Rc;

use maud::{Html, html};
use operations::mirror::read_only_topics;

use crate::failure::Failure;
use crate::html::{self, Tone};
use crate::link::Link;
use crate::recent::{self, Question};
use crate::visit::Visit;

/// The link of each read-only topic.
#[derive(Default)]
pub struct Marks(BTreeMap<String, String>);

impl Question for Marks {
    async fn ask(visit: &Visit, _: Option<Rc<Marks>>) -> Result<Marks, Failure> {
        Ok(Marks(read_only_topics(&visit.cluster).await?))
    }
}

impl Marks {
    pub fn link_of(&self, topic: &str) -> Option<&str> {
        self.0.get(topic).map(String::as_str)
    }
}

/// `None` also if the cluster does not tell. A page then offers writes, and the brokers reject them with the link's name.
pub async fn link_of(visit: &Visit, topic: &str) -> Option<String> {
    let answer = recent::required::<Marks>(visit).await;
    answer.result.as_ref().ok()?.link_of(topic).map(str::to_owned)
}

pub fn badge(link: &str) -> Html {
    let title = format!("A read-only mirror of link {link}");
    html! { a href=(Link::mirror(link)) title=(html::name(&title)) { (html::badge(Tone::Plain, "mirror")) } }
}
