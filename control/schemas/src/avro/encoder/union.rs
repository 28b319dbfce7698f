//! Chooses the branch of a union for a JSON value.

use super::scalar::describe;
use super::{Encoded, Encoder, Source};
use crate::avro::types::{Kind, Shape, Type, Union};
use crate::value::Value;

/// A failed attempt at a branch builds a message, which costs about as much time as this many steps.
const STEPS_PER_FAILURE: usize = 32;

impl<'a> Encoder<'a> {
    /// Takes the branch that `{"branch": value}` names, or else the best branch that fits the plain value.
    pub(super) fn union(&mut self, kind: &Kind, union: &Union, value: &'a Value, source: Source) -> Encoded {
        let types = self.types;
        let (start, depth) = (self.out.len(), self.path.depth());
        let only_member = value
            .as_object()
            .filter(|object| object.len() == 1)
            .and_then(|one| one.iter().next());
        let wrapped = only_member
            .filter(|_| source == Source::User)
            .and_then(|(label, inner)| Some((*union.positions.get(label)?, inner)));
        // Only plain values need the list of branches.
        let plain = std::iter::once_with(|| {
            let mut positions: Vec<usize> = (0..union.branches.len()).collect();
            if source == Source::User {
                positions.sort_by_key(|position| rank(&types[union.branches[*position]], value));
            }
            positions.into_iter().map(|position| (position, value))
        });
        if wrapped.is_none() {
            self.spend(union.branches.len())?;
        }

        // The error of the one branch that the user meant says more than "no branch fits".
        let is_optional = union.branches.len() == 1 + union.shape_counts[Shape::Null as usize];
        let is_meant = |shape: Shape| {
            wrapped.is_some()
                || (is_optional && shape != Shape::Null)
                || (shape == Shape::of(value) && union.shape_counts[shape as usize] == 1)
        };
        let mut failure = None;
        for (position, value) in wrapped.into_iter().chain(plain.flatten()) {
            let branch = union.branches[position];
            self.long(position as i64);
            let Err(reason) = self.any(branch, value, source) else {
                return Ok(());
            };
            if failure.is_none() && is_meant(types[branch].shape()) {
                self.spend(union.branches.len())?;
                failure = Some((reason, self.path.clone()));
            }
            self.out.truncate(start);
            self.path.truncate(depth);
            self.spend(STEPS_PER_FAILURE)?;
        }
        let Some((reason, path)) = failure else {
            return Err(format!(
                "{} fits no branch of the {}",
                describe(value),
                kind.describe(types)
            ));
        };
        self.path = path;
        Err(reason)
    }
}

/// Lower ranks are tried first, so that a number keeps as many digits as it can, and text stays text.
fn rank(branch: &Type, value: &Value) -> u8 {
    match (&branch.kind, branch.logical) {
        _ if branch.shape() != Shape::of(value) => 3,
        (Kind::Float, _) => 2,
        (Kind::Double, _) | (Kind::Bytes | Kind::Fixed(..), None) | (Kind::Map(_), _) => 1,
        _ => 0,
    }
}
