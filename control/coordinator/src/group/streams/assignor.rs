//! The assignor of streams groups, `sticky`: tasks stay where their state is, and all members have as much to do. The
//! steps are those of Kafka's `StickyTaskAssignor`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::progress::TaskOffsets;
use super::task::{self, Role};
use crate::group::consumer::assignor::Targets;
use crate::group::record::TopicPartitions;

pub(in crate::group) struct Worker {
    pub(in crate::group) id: Arc<str>,
    pub(in crate::group) process_id: String,
    /// The tasks that the member has so far.
    pub(in crate::group) assigned: TopicPartitions,
    /// How much of each task's state the member has on its disk.
    pub(in crate::group) offsets: TaskOffsets,
}

/// A subtopology, and the partition.
type Task<'a> = (&'a str, i32);

/// The positions of a process, and of a member in it.
type MemberIndex = (usize, usize);

/// `subtopologies`: id, number of tasks, and whether they have a state. `standby_count`: copies of each state.
pub(in crate::group) fn assign(
    workers: &[Worker],
    subtopologies: &[(String, i32, bool)],
    standby_count: usize,
) -> Targets {
    if workers.is_empty() {
        return Targets::new();
    }
    let tasks = |only_stateful: bool| -> Vec<Task<'_>> {
        let wanted = subtopologies
            .iter()
            .filter(|(.., has_state)| *has_state || !only_stateful);
        wanted
            .flat_map(|(id, count, _)| (0..*count).map(move |partition| (id.as_str(), partition)))
            .collect()
    };
    let (all, stateful) = (tasks(false), tasks(true));
    let mut assignment = Assignment::new(workers, all.len(), stateful.len() * standby_count);
    let former = Former::new(workers, &assignment.places, &all);
    assignment.assign_active(all, &former);
    if standby_count > 0 {
        assignment.assign_standbys(stateful, standby_count, &former);
    }
    assignment.targets(workers)
}

/// The previous owners of each task.
struct Former<'a> {
    active: BTreeMap<Task<'a>, MemberIndex>,
    /// Members with a copy of the state, the best first.
    copies: BTreeMap<Task<'a>, Vec<MemberIndex>>,
}

impl<'a> Former<'a> {
    fn new(workers: &'a [Worker], places: &[MemberIndex], tasks: &[Task<'a>]) -> Former<'a> {
        let names: BTreeSet<&'a str> = tasks.iter().map(|(subtopology, _)| *subtopology).collect();
        let mut active = BTreeMap::new();
        // The members of standby tasks come first, then those that have most of the state.
        let mut copies: BTreeMap<Task<'a>, Vec<(bool, i64, MemberIndex)>> = BTreeMap::new();
        for (worker, place) in workers.iter().zip(places) {
            let mut standbys = BTreeSet::new();
            for (key, partitions) in &worker.assigned {
                let (role, subtopology) = task::parts(key);
                let Some(subtopology) = names.get(subtopology.as_str()) else {
                    continue;
                };
                let tasks = partitions.iter().map(|partition| (*subtopology, *partition));
                match role {
                    Role::Active => active.extend(tasks.map(|task| (task, *place))),
                    Role::Standby => standbys.extend(tasks),
                    Role::Warmup => {}
                }
            }
            for task in &standbys {
                let offset = worker.offsets.get(*task).unwrap_or(0);
                copies.entry(*task).or_default().push((true, offset, *place));
            }
            for (task, offset) in worker.offsets.iter().filter(|(task, _)| !standbys.contains(task)) {
                copies.entry(task).or_default().push((false, offset, *place));
            }
        }
        let copies = copies.into_iter().map(|(task, mut found)| {
            found.sort_by_key(|(is_standby, offset, _)| std::cmp::Reverse((*is_standby, *offset)));
            (task, found.into_iter().map(|(.., place)| place).collect())
        });
        Former {
            active,
            copies: copies.collect(),
        }
    }

    fn copies(&self, task: Task<'a>) -> &[MemberIndex] {
        self.copies.get(&task).map_or(&[], Vec::as_slice)
    }
}

/// How many tasks each member may have, so that all have as many. Members that have reached it no longer count.
struct Quota {
    tasks: usize,
    members: usize,
    per_member: usize,
}

impl Quota {
    fn new(tasks: usize, members: usize) -> Quota {
        let per_member = if members == 0 { 0 } else { tasks.div_ceil(members) };
        Quota {
            tasks,
            members,
            per_member,
        }
    }

    fn count(&mut self, tasks_of_member: usize) {
        if tasks_of_member == self.per_member {
            *self = Quota::new(
                self.tasks.saturating_sub(tasks_of_member),
                self.members.saturating_sub(1),
            );
        }
    }
}

#[derive(Default)]
struct Member<'a> {
    active: BTreeSet<Task<'a>>,
    standby: BTreeSet<Task<'a>>,
}

impl Member<'_> {
    fn count(&self) -> usize {
        self.active.len() + self.standby.len()
    }
}

/// Members that share a folder, and so cannot have the same task.
#[derive(Default)]
struct Process<'a> {
    members: Vec<Member<'a>>,
    tasks: BTreeSet<Task<'a>>,
}

impl Process<'_> {
    /// Orders processes by their tasks per member.
    fn compare_load(&self, other: &Self) -> std::cmp::Ordering {
        let (mine, theirs) = (self.tasks.len(), other.tasks.len());
        (mine * other.members.len()).cmp(&(theirs * self.members.len()))
    }
}

struct Assignment<'a> {
    processes: Vec<Process<'a>>,
    /// Where each worker is.
    places: Vec<MemberIndex>,
    active: Quota,
    all: Quota,
}

impl<'a> Assignment<'a> {
    fn new(workers: &[Worker], active_count: usize, standby_count: usize) -> Assignment<'a> {
        let mut ids: Vec<&str> = workers.iter().map(|worker| worker.process_id.as_str()).collect();
        ids.sort_unstable();
        ids.dedup();
        let mut processes: Vec<Process<'a>> = ids.iter().map(|_| Process::default()).collect();
        let places = workers.iter().map(|worker| {
            let process = ids.partition_point(|id| *id < worker.process_id.as_str());
            let members = &mut processes[process].members;
            members.push(Member::default());
            (process, members.len() - 1)
        });
        Assignment {
            places: places.collect(),
            active: Quota::new(active_count, workers.len()),
            all: Quota::new(active_count + standby_count, workers.len()),
            processes,
        }
    }

    fn member(&self, (process, member): MemberIndex) -> &Member<'a> {
        &self.processes[process].members[member]
    }

    fn add(&mut self, task: Task<'a>, role: Role, (process, member): MemberIndex) {
        let process = &mut self.processes[process];
        process.tasks.insert(task);
        let member = &mut process.members[member];
        match role {
            Role::Active => member.active.insert(task),
            Role::Standby | Role::Warmup => member.standby.insert(task),
        };
        let count = member.count();
        if role == Role::Active {
            self.active.count(count);
        }
        self.all.count(count);
    }

    fn assign_active(&mut self, mut tasks: Vec<Task<'a>>, former: &Former<'a>) {
        tasks.sort_by_key(|(subtopology, partition)| (*partition, *subtopology));
        tasks.retain(|task| !self.activate(*task, former.active.get(task).copied()));
        tasks.retain(|task| !self.activate(*task, self.least_loaded_of(former.copies(*task), None)));
        tasks.sort_unstable();
        for task in tasks {
            if let Some(place) = self.least_loaded(None) {
                self.add(task, Role::Active, place);
            }
        }
    }

    /// Gives the task to this member, if it has less to do than others.
    fn activate(&mut self, task: Task<'a>, place: Option<MemberIndex>) -> bool {
        let place = place.filter(|place| self.member(*place).count() < self.active.per_member);
        if let Some(place) = place {
            self.add(task, Role::Active, place);
        }
        place.is_some()
    }

    fn assign_standbys(&mut self, mut tasks: Vec<Task<'a>>, standby_count: usize, former: &Former<'a>) {
        tasks.sort_by_key(|(subtopology, partition)| std::cmp::Reverse((*partition, *subtopology)));
        let mut without_state = Vec::new();
        for task in tasks {
            let with_state = (0..standby_count)
                .take_while(|_| self.keep_copy(task, former))
                .count();
            if with_state < standby_count {
                without_state.push((task, standby_count - with_state));
            }
        }
        without_state.sort_unstable();
        for (task, count) in without_state.into_iter().rev() {
            for _ in 0..count {
                let Some(place) = self.least_loaded(Some(task)) else {
                    break; // there are fewer processes than copies
                };
                self.add(task, Role::Standby, place);
            }
        }
    }

    /// Gives a standby task to a member that has the state, if it has less to do than others.
    fn keep_copy(&mut self, task: Task<'a>, former: &Former<'a>) -> bool {
        let was_active = former.active.get(&task).copied();
        let was_active = was_active.filter(|(process, _)| !self.processes[*process].tasks.contains(&task));
        let has_room = |place: &MemberIndex| self.member(*place).count() < self.all.per_member;
        let found = was_active.filter(has_room).or_else(|| {
            let copy = self.least_loaded_of(former.copies(task), Some(task));
            copy.filter(has_room)
        });
        if let Some(place) = found {
            self.add(task, Role::Standby, place);
        }
        found.is_some()
    }

    /// The first of these members, unless a later one has less to do, as its process has.
    fn least_loaded_of(&self, places: &[MemberIndex], without: Option<Task<'a>>) -> Option<MemberIndex> {
        let mut places = places.iter().copied().filter(|(process, _)| {
            let tasks = &self.processes[*process].tasks;
            without.is_none_or(|task| !tasks.contains(&task))
        });
        let first = places.next()?;
        Some(places.fold(first, |best, place| {
            let by_process = self.processes[place.0].compare_load(&self.processes[best.0]);
            let has_less = by_process.is_lt() && self.member(place).count() < self.member(best).count();
            if has_less { place } else { best }
        }))
    }

    /// The member with the fewest tasks, in the process with the fewest tasks per member.
    fn least_loaded(&self, without: Option<Task<'a>>) -> Option<MemberIndex> {
        let processes = self.processes.iter().enumerate();
        let (at, process) = processes
            .filter(|(_, process)| without.is_none_or(|task| !process.tasks.contains(&task)))
            .min_by(|(_, one), (_, other)| one.compare_load(other))?;
        let members = process.members.iter().enumerate();
        let (member, _) = members.min_by_key(|(_, member)| member.count())?;
        Some((at, member))
    }

    fn targets(&self, workers: &[Worker]) -> Targets {
        let targets = workers.iter().zip(&self.places).map(|(worker, place)| {
            let member = self.member(*place);
            let mut target = TopicPartitions::new();
            for (role, tasks) in [(Role::Active, &member.active), (Role::Standby, &member.standby)] {
                for (subtopology, partition) in tasks {
                    let tasks = target.entry(task::key(role, subtopology)).or_default();
                    tasks.insert(*partition);
                }
            }
            (worker.id.clone(), target)
        });
        targets.collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn workers(processes: &[&str]) -> Vec<Worker> {
        let workers = processes.iter().enumerate();
        workers
            .map(|(at, process)| Worker {
                id: format!("m{at}").into(),
                process_id: (*process).to_owned(),
                assigned: TopicPartitions::new(),
                offsets: TaskOffsets::default(),
            })
            .collect()
    }

    fn again(workers: &mut [Worker], targets: &Targets) {
        for worker in workers {
            worker.assigned = targets[&worker.id].clone();
        }
    }

    fn tasks(targets: &Targets, member: &str, role: Role) -> Vec<(String, i32)> {
        let target = &targets[member];
        let in_role = target.iter().filter(|(key, _)| task::parts(key).0 == role);
        in_role
            .flat_map(|(key, partitions)| {
                partitions
                    .iter()
                    .map(|partition| (task::parts(key).1, *partition))
            })
            .collect()
    }

    /// Breaks in production: a new instance gets nothing to do, or all state is copied at each start.
    #[test]
    fn tasks_stay_and_are_spread() {
        let topology = [("0".to_owned(), 4, false), ("1".to_owned(), 4, true)];
        let mut members = workers(&["a", "b"]);
        let first = assign(&members, &topology, 0);
        assert_eq!(tasks(&first, "m0", Role::Active).len(), 4);
        again(&mut members, &first);
        assert_eq!(assign(&members, &topology, 0), first);

        members.extend(workers(&["c", "c", "c"]).into_iter().skip(2));
        let second = assign(&members, &topology, 0);
        for member in ["m0", "m1"] {
            let (before, after) = (
                tasks(&first, member, Role::Active),
                tasks(&second, member, Role::Active),
            );
            assert!(after.len() == 3 && after.iter().all(|task| before.contains(task)));
        }
        assert_eq!(tasks(&second, "m2", Role::Active).len(), 2);
    }

    /// Breaks in production: a copy of the state is lost together with the original.
    #[test]
    fn copies_are_in_other_processes() {
        let topology = [("0".to_owned(), 4, true)];
        let mut members = workers(&["a", "a", "b"]);
        let targets = assign(&members, &topology, 1);
        let on_a: usize = ["m0", "m1"]
            .map(|member| tasks(&targets, member, Role::Standby).len())
            .iter()
            .sum();
        let active_on_b = tasks(&targets, "m2", Role::Active);
        assert_eq!(on_a, active_on_b.len());
        assert_eq!(tasks(&targets, "m2", Role::Standby).len(), 4 - active_on_b.len());

        // the process with the copies takes over
        again(&mut members, &targets);
        let standbys = tasks(&targets, "m2", Role::Standby);
        let survivors = assign(&members[2..], &topology, 1);
        let taken = tasks(&survivors, "m2", Role::Active);
        assert!(standbys.iter().all(|task| taken.contains(task)));
        assert!(
            tasks(&survivors, "m2", Role::Standby).is_empty(),
            "no other process"
        );
    }

    /// Breaks in production: a new instance copies the whole state, although another one has most of it on its disk.
    #[test]
    fn the_largest_copy_takes_over() {
        let topology = [("0".to_owned(), 1, true)];
        let mut members = workers(&["a", "b", "c"]);
        for (member, offset) in members.iter_mut().zip([10, 700, 500]) {
            member.offsets = TaskOffsets::new(&[("0".to_owned(), 0, offset)]).unwrap();
        }
        let targets = assign(&members, &topology, 1);
        assert_eq!(tasks(&targets, "m1", Role::Active).len(), 1);
        assert_eq!(tasks(&targets, "m2", Role::Standby).len(), 1);
    }
}
