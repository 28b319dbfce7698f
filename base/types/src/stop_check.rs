//! Whether nodes may stop now, and what their stop would cost. The controller answers, and the commands and the console show it.

use serde::{Deserialize, Serialize};

/// The stops to check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StopQuestion {
    /// One stop of all these brokers or dedicated controllers.
    Together(Vec<i32>),
    /// A separate stop of each voter, and of each node that is not fenced.
    EachAlone,
}

/// The answer for one stop. It is also the JSON of `ringlog cluster may-stop`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StopCheck {
    pub nodes: Vec<i32>,
    may_stop: bool,
    costs: Vec<StopCost>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StopCost {
    /// A code for programs, which never changes.
    pub code: String,
    pub problem: String,
    /// As `TOPIC-INDEX`.
    pub partitions: Vec<String>,
    /// The number of further partitions: the user may not describe their topics, or they are too many for one answer.
    pub unnamed_partitions: usize,
    /// It ends when the missing replicas, voters or store are back. Any other cost follows from the cluster's design.
    #[serde(rename = "temporary")]
    pub is_temporary: bool,
    pub action: String,
}

impl StopCheck {
    pub fn new(nodes: Vec<i32>, costs: Vec<StopCost>) -> StopCheck {
        StopCheck {
            nodes,
            may_stop: costs.is_empty(),
            costs,
        }
    }

    pub fn may_stop(&self) -> bool {
        self.may_stop
    }

    pub fn costs(&self) -> &[StopCost] {
        &self.costs
    }

    /// Whether a later stop would cost less.
    pub fn should_wait(&self) -> bool {
        self.costs.iter().any(|cost| cost.is_temporary)
    }

    /// Removes the names of the partitions of other topics. They still count, so the answer is the same for every user.
    pub fn name_only(&mut self, is_visible: &mut dyn FnMut(&str) -> bool) {
        for cost in &mut self.costs {
            let is_hidden =
                |name: &mut String| name.rsplit_once('-').is_none_or(|(topic, _)| !is_visible(topic));
            cost.unnamed_partitions += cost.partitions.extract_if(.., is_hidden).count();
        }
    }
}

impl StopCost {
    /// A cost that waiting ends, so far without partitions.
    pub fn temporary(code: &str, problem: &str, action: &str) -> StopCost {
        StopCost {
            is_temporary: true,
            ..StopCost::lasting(code, problem, action)
        }
    }

    /// A cost that waiting does not end, so far without partitions.
    pub fn lasting(code: &str, problem: &str, action: &str) -> StopCost {
        StopCost {
            code: code.to_owned(),
            problem: problem.to_owned(),
            partitions: Vec::new(),
            unnamed_partitions: 0,
            is_temporary: false,
            action: action.to_owned(),
        }
    }

    /// A sentence about the partitions without a name, if there are any.
    pub fn unnamed(&self) -> Option<String> {
        let count = self.unnamed_partitions;
        let noun = if count == 1 {
            "partition is"
        } else {
            "partitions are"
        };
        (count > 0).then(|| {
            format!(
                "{count} {noun} not listed: this user may not describe the topic, or the list is too long"
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Breaks in production: a user learns the names of another team's topics, or takes them offline unawares.
    #[test]
    fn hidden_partitions_lose_their_names_and_still_count() {
        let cost = StopCost {
            partitions: ["shop-1-0", "risk-0", "shop-1"].map(str::to_owned).into(),
            ..StopCost::lasting("offline_partitions", "", "")
        };
        let mut check = StopCheck::new(vec![1], vec![cost]);
        check.name_only(&mut |topic| topic == "shop-1");
        assert_eq!(check.costs()[0].partitions, ["shop-1-0"]);
        assert_eq!(check.costs()[0].unnamed_partitions, 2);
        assert!(!check.may_stop());
    }
}
