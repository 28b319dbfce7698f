//! Compares the rules for properties and items that a schema does not list.

use super::check::Check;
use crate::json::graph::{Additional, Graph, NodeId, Rest, Shape};

/// How a schema treats a property or an item that it does not list. Confluent calls this the content model.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Content {
    Open,
    Partial(NodeId),
    Closed,
}

impl Content {
    pub fn of(graph: &Graph, rest: &Rest) -> Content {
        match (additional(rest), rest.unevaluated) {
            (Content::Open, Some(id)) => unevaluated(graph, id),
            (content, _) => content,
        }
    }
}

impl Check<'_, '_> {
    /// `keywords` are the names for "additional" and "unevaluated". Returns those in which the reader is tighter.
    pub fn rest<'k>(&mut self, keywords: [&'k str; 2], reader: &Rest, writer: &Rest) -> Vec<&'k str> {
        let mut tighter = Vec::new();
        if self.is_tighter(keywords[0], additional(reader), additional(writer)) {
            tighter.push(keywords[0]);
        }
        let unevaluated_is_tighter = match (reader.unevaluated, writer.unevaluated) {
            (None, _) => false,
            (Some(_), None) => true,
            (Some(reader), Some(writer)) => self.is_tighter(
                keywords[1],
                unevaluated(self.readers, reader),
                unevaluated(self.writers, writer),
            ),
        };
        if unevaluated_is_tighter {
            tighter.push(keywords[1]);
        }
        tighter
    }

    fn is_tighter(&mut self, keyword: &str, reader: Content, writer: Content) -> bool {
        match (reader, writer) {
            (Content::Open, _) | (_, Content::Closed) => false,
            (Content::Closed, _) | (_, Content::Open) => true,
            (Content::Partial(reader), Content::Partial(writer)) => {
                self.require(&[keyword], reader, writer);
                false
            }
        }
    }
}

fn additional(rest: &Rest) -> Content {
    match rest.additional {
        Additional::Absent | Additional::Allowed => Content::Open,
        Additional::Forbidden => Content::Closed,
        Additional::Schema(id) => Content::Partial(id),
    }
}

fn unevaluated(graph: &Graph, id: NodeId) -> Content {
    match graph[id].shape {
        Shape::Any => Content::Open,
        Shape::Never => Content::Closed,
        _ => Content::Partial(id),
    }
}
