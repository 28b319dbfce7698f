//! A log and a bucket in memory, and a driver that carries out the actions on them.

use std::collections::{BTreeMap, BTreeSet};

use engine::format::RemotePart;
use types::{LeaderEpoch, Offset, Timestamp};

use crate::bucket::Version;
use crate::catalog::Stored;
use crate::format::{Entry, EpochStart, Manifest, Object, ObjectName, Page, PageEntry, RandomId, Writer};
use crate::rules::*;

pub const DELAY_MS: u64 = 100_000;
pub const ROLL_MS: u64 = 3_600_000;

/// Each record has 100 bytes. Each closed segment has the time at which it was closed.
#[derive(Default)]
pub struct FakeLog {
    pub start: i64,
    pub local_start: i64,
    pub end: i64,
    pub open_transaction: Option<i64>,
    pub cleaned: i64,
    /// The leader epoch of all records.
    pub epoch: i32,
    pub confirmed: Option<RemotePart>,
    /// The time at which each segment was closed, by its end offset.
    pub closed: BTreeMap<i64, Timestamp>,
    active_since: Option<Timestamp>,
}

impl FakeLog {
    fn facts(&self) -> LogFacts<'_> {
        LogFacts {
            log_start: Offset(self.start),
            local_start: Offset(self.local_start.max(self.start)),
            last_stable: Offset(self.open_transaction.unwrap_or(self.end)),
            high_watermark: Offset(self.end),
            end: Offset(self.end),
            cleaned: Offset(self.cleaned),
            active_since: self.active_since,
            confirmed: self.confirmed,
            segments: self,
        }
    }
}

impl LocalSegments for FakeLog {
    fn list(&self, from: Offset) -> Vec<Segment> {
        let bases = [0].into_iter().chain(self.closed.keys().copied());
        let ends = self.closed.keys().copied().chain([self.end]);
        let ranges = bases.zip(ends).filter(|(base, end)| *end > from.0.max(*base));
        let segment = |(base, end): (i64, i64)| Segment {
            base_offset: Offset(base),
            end: Offset(end),
            size_bytes: (end - base) as u64 * 100,
            is_active: !self.closed.contains_key(&end),
        };
        ranges.map(segment).collect()
    }

    fn timestamp_at(&self, offset: Offset) -> Option<Timestamp> {
        self.closed.range(offset.0 + 1..).next().map(|(_, at)| *at)
    }

    fn epoch_at(&self, _: Offset) -> Option<LeaderEpoch> {
        Some(LeaderEpoch(self.epoch))
    }
}

pub struct World {
    pub now: Timestamp,
    pub policy: Policy,
    pub log: FakeLog,
    pub leader: Uploader,
    pub stored: Option<Stored>,
    pub objects: BTreeSet<Object>,
    pages: BTreeMap<ObjectName, Page>,
    write_count: u64,
}

impl World {
    pub fn new(mode: Mode) -> World {
        let now = Timestamp(1_000_000_000);
        World {
            now,
            policy: Policy {
                mode,
                is_copy_disabled: false,
                is_mirror: false,
                retention_ms: None,
                retention_bytes: None,
                copy_lag_ms: Some(0),
                copy_lag_bytes: None,
                urgent_below: Offset::ZERO,
                roll_ms: ROLL_MS,
                replace_ms: ROLL_MS,
                delete_retention_ms: 0,
                delete_delay_ms: DELAY_MS,
                task_interval_ms: 1000,
            },
            log: FakeLog::default(),
            leader: leader(now, 1),
            stored: None,
            objects: BTreeSet::new(),
            pages: BTreeMap::new(),
            write_count: 0,
        }
    }

    /// Returns the deposed leader.
    pub fn elect(&mut self, epoch: i32) -> Uploader {
        std::mem::replace(&mut self.leader, leader(self.now, epoch))
    }

    /// A new cluster continues with the manifest as it is.
    pub fn restore(&mut self) {
        let writer = Writer {
            generation: 1,
            leader_epoch: LeaderEpoch(10_000),
        };
        self.leader = Uploader::new(self.now, writer, u64::MAX);
    }

    pub fn append(&mut self, record_count: i64) {
        self.log.end += record_count;
        self.log.active_since.get_or_insert(self.now);
    }

    /// Adds closed segments of ten records.
    pub fn add_segments(&mut self, count: usize) {
        for _ in 0..count {
            self.append(10);
            self.roll();
        }
    }

    fn roll(&mut self) {
        self.log.closed.insert(self.log.end, self.now);
        self.log.active_since = None;
    }

    pub fn wait(&mut self, ms: u64) {
        self.now.0 += ms as i64;
    }

    pub fn lag(&mut self) -> Lag {
        self.leader.handle_tick(self.now, &self.log.facts(), &self.policy)
    }

    pub fn poll(&mut self) -> Option<Action> {
        self.lag();
        self.leader.poll_action(self.now, &self.log.facts(), &self.policy)
    }

    pub fn answer(&mut self, action: Action, outcome: Outcome) {
        self.leader
            .handle_outcome(self.now, &self.policy, action, outcome);
    }

    /// Carries out actions until one has this name, and returns that one undone.
    pub fn run_until(&mut self, wanted: &str) -> Action {
        loop {
            let action = self.poll().unwrap_or_else(|| panic!("no {wanted}"));
            if name_of(&action) == wanted {
                return action;
            }
            let outcome = self.carry_out(&action);
            self.answer(action, outcome);
        }
    }

    /// Carries out all actions that are due, and returns their names.
    pub fn run(&mut self) -> String {
        let mut names = Vec::new();
        while let Some(action) = self.poll() {
            names.push(name_of(&action));
            assert!(names.len() < 10_000, "the rules never come to rest");
            let outcome = self.carry_out(&action);
            self.answer(action, outcome);
        }
        names.join(" ")
    }

    pub fn carry_out(&mut self, action: &Action) -> Outcome {
        let outcome = match action.clone() {
            Action::Roll => {
                self.roll();
                Outcome::Done
            }
            Action::Read => Outcome::Read(self.stored.clone()),
            Action::TakeOver(claim) => {
                let found = self.stored.clone().map(|stored| stored.manifest);
                match claim.take(self.now, RandomId(self.write_count), found, DELAY_MS) {
                    Ok(manifest) => Outcome::TakenOver(self.store(manifest)),
                    Err(_) => Outcome::Failed,
                }
            }
            Action::Write(manifest, version) => match &self.stored {
                Some(stored) if stored.version == version => Outcome::Written(self.store(*manifest).version),
                _ => Outcome::Failed,
            },
            Action::Confirm(start, part) => {
                (self.log.start, self.log.confirmed) = (self.log.start.max(start.0), Some(part));
                Outcome::Done
            }
            Action::Upload { name, .. } => Outcome::Uploaded(self.upload(name)),
            Action::WritePage(name, page) => {
                self.objects.insert(Object::Page(name));
                self.pages.insert(name, page);
                Outcome::Done
            }
            Action::ReadPage(page) => Outcome::PageRead(self.page(&page)),
            Action::Delete(objects) => {
                self.objects.retain(|object| !objects.contains(object));
                assert!(
                    self.named().is_subset(&self.objects),
                    "a listed object was deleted"
                );
                Outcome::Done
            }
            Action::Survey(manifest) => {
                let mut survey = Survey::new(&manifest, self.objects.iter().copied());
                for page in &manifest.pages {
                    if !survey.acquit_unread(page) {
                        survey.acquit(&self.page(page));
                    }
                }
                Outcome::Surveyed(survey.into_orphans())
            }
        };
        if let (Mode::Tiered, Some(part), Some(stored)) = (self.policy.mode, self.log.confirmed, &self.stored)
        {
            assert!(
                part.end <= stored.manifest.end,
                "the log may delete records that no manifest lists"
            );
        }
        outcome
    }

    fn upload(&mut self, name: ObjectName) -> Uploaded {
        let end = self.log.list(name.base_offset)[0].end;
        assert!(
            self.objects.insert(Object::Segment(name)),
            "a name was used twice"
        );
        Uploaded {
            entry: Entry {
                name,
                base_offset: name.base_offset,
                end,
                size_bytes: (end.0 - name.base_offset.0) as u64 * 100,
                indexes_bytes: 70,
                max_timestamp: self.log.closed[&end.0],
                uploaded_at: self.now,
            },
            leader_epochs: vec![EpochStart {
                epoch: LeaderEpoch(0),
                start_offset: Offset(0),
            }],
        }
    }

    fn store(&mut self, manifest: Manifest) -> Stored {
        self.write_count += 1;
        let stored = Stored {
            manifest: Manifest::parse(&manifest.encode()).unwrap(),
            version: Version::new(self.write_count.to_string()),
        };
        self.stored = Some(stored.clone());
        assert!(
            self.named().is_subset(&self.objects),
            "the manifest lists a missing object"
        );
        stored
    }

    fn page(&self, listed: &PageEntry) -> Vec<Entry> {
        self.pages[&listed.name].clone().into_listed(listed).unwrap()
    }

    pub fn manifest(&self) -> &Manifest {
        &self.stored.as_ref().unwrap().manifest
    }

    /// The log start and the tiered end of the manifest.
    pub fn range(&self) -> (i64, i64) {
        (self.manifest().log_start.0, self.manifest().end.0)
    }

    /// The segments and pages of the list.
    pub fn named(&self) -> BTreeSet<Object> {
        let Manifest { pages, entries, .. } = self.manifest();
        let entries = pages
            .iter()
            .flat_map(|page| self.page(page))
            .chain(entries.iter().copied());
        let segments = entries.map(|entry| Object::Segment(entry.name));
        segments
            .chain(pages.iter().map(|page| Object::Page(page.name)))
            .collect()
    }

    /// Lets all delays pass. The bucket must then have nothing but the list, and the leader no further work.
    pub fn assert_becomes_clean(&mut self) {
        for _ in 0..4 {
            self.run();
            self.wait(DELAY_MS);
        }
        assert_eq!(self.objects, self.named());
        assert!(self.manifest().garbage.is_empty() && self.manifest().sweep_at.is_none());
        assert_eq!(self.run(), "");
    }
}

fn leader(now: Timestamp, epoch: i32) -> Uploader {
    let writer = Writer {
        generation: 0,
        leader_epoch: LeaderEpoch(epoch),
    };
    Uploader::new(now, writer, (epoch as u64) << 32)
}

fn name_of(action: &Action) -> &'static str {
    match action {
        Action::Roll => "roll",
        Action::Read => "read",
        Action::TakeOver(_) => "take-over",
        Action::Write(..) => "write",
        Action::Confirm(..) => "confirm",
        Action::Upload { .. } => "upload",
        Action::WritePage(..) => "write-page",
        Action::ReadPage(_) => "read-page",
        Action::Delete(_) => "delete",
        Action::Survey(_) => "survey",
    }
}
