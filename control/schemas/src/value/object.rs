//! The members of a JSON object.

use super::Value;

/// Members in the order of their text, found by name in logarithmic time. Build one with `collect()`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Object {
    members: Box<[(String, Value)]>,
    /// Positions in `members`, sorted by name.
    by_name: Box<[usize]>,
}

impl Object {
    pub fn get(&self, name: &str) -> Option<&Value> {
        let found = self
            .by_name
            .binary_search_by(|&position| self.members[position].0.as_str().cmp(name));
        Some(&self.members[self.by_name[found.ok()?]].1)
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.members.iter().map(|(name, value)| (name.as_str(), value))
    }

    pub fn iter_sorted(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.by_name
            .iter()
            .map(|&position| (self.members[position].0.as_str(), &self.members[position].1))
    }

    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut Value> {
        self.members.iter_mut().map(|(_, value)| value)
    }

    pub fn len(&self) -> usize {
        self.members.len()
    }

    pub fn is_empty(&self) -> bool {
        self.members.is_empty()
    }
}

/// A repeated name keeps its first position and its last value, as in Jackson and JavaScript.
impl From<Vec<(String, Value)>> for Object {
    fn from(mut members: Vec<(String, Value)>) -> Object {
        let mut by_name = positions_by_name(&members);
        let mut repeated = vec![false; members.len()];
        for pair in by_name.windows(2).rev() {
            if members[pair[0]].0 == members[pair[1]].0 {
                members.swap(pair[0], pair[1]);
                repeated[pair[1]] = true;
            }
        }
        if repeated.contains(&true) {
            let mut repeated = repeated.into_iter();
            members.retain(|_| repeated.next() == Some(false));
            by_name = positions_by_name(&members);
        }
        Object {
            members: members.into(),
            by_name,
        }
    }
}

impl FromIterator<(String, Value)> for Object {
    fn from_iter<I: IntoIterator<Item = (String, Value)>>(members: I) -> Object {
        Object::from(Vec::from_iter(members))
    }
}

fn positions_by_name(members: &[(String, Value)]) -> Box<[usize]> {
    let mut positions: Box<[usize]> = (0..members.len()).collect();
    positions.sort_by_key(|&position| &members[position].0);
    positions
}
