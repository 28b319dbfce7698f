//! CreateAcls and DeleteAcls.

use std::collections::BTreeSet;

use types::ErrorCode;
use uuid::Uuid;

use super::decider::{Context, Controller, Decision};
use super::error::ApiError;
use super::request::{CreateAcls, DeleteAcls};
use super::response::Response;
use crate::acl::{AclBinding, AclEntries, Host};
use crate::image::ClusterImage;
use crate::record::{Record, RemoveAccessControlEntryRecord};

/// Entries that one request may create or delete, as in Kafka.
const ENTRIES_PER_REQUEST_MAX: usize = 10_000;

impl Controller {
    /// An entry that exists already is a success without a record.
    pub(super) fn create_acls(
        &self,
        context: &mut Context<'_>,
        request: CreateAcls,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        // A copy shares the existing entries. It finds those that the request names twice.
        let mut entries: AclEntries = (**image.acls()).clone();
        let mut records = Vec::new();
        let mut results = Vec::with_capacity(request.bindings.len());
        for binding in request.bindings {
            let result = binding
                .check()
                .and_then(|()| Host::check(&binding.host))
                .map_err(|why| ApiError::new(ErrorCode::InvalidRequest, why));
            if result.is_ok() {
                let entry = binding.into_record(context.new_id());
                if !entries.has_equal(&entry) {
                    entries.insert(&entry);
                    records.push(Record::from(entry));
                    check_count(records.len())?;
                }
            }
            results.push(result);
        }
        Ok(Decision {
            response: Response::CreateAcls(results),
            records,
        })
    }

    pub(super) fn delete_acls(
        &self,
        request: DeleteAcls,
        image: &ClusterImage,
    ) -> Result<Decision, ApiError> {
        let mut deleted: BTreeSet<Uuid> = BTreeSet::new();
        let (mut results, mut answered_count) = (Vec::with_capacity(request.filters.len()), 0);
        for filter in request.filters {
            if let Err(error) = filter.check() {
                results.push(Err(ApiError::new(ErrorCode::InvalidRequest, error.to_string())));
                continue;
            }
            let mut bindings = Vec::new();
            for entry in image.acls().iter().filter(|entry| filter.selects(entry)) {
                bindings.push(AclBinding::from(entry));
                deleted.insert(entry.id);
            }
            // Filters may overlap, but a request must not repeat one that selects everything until the memory is full.
            answered_count += bindings.len();
            check_count(answered_count.div_ceil(OVERLAP_MAX).max(deleted.len()))?;
            results.push(Ok(bindings));
        }
        let records = deleted.into_iter();
        let records = records.map(|id| {
            Record::from(RemoveAccessControlEntryRecord {
                id,
                ..RemoveAccessControlEntryRecord::default()
            })
        });
        Ok(Decision {
            response: Response::DeleteAcls(results),
            records: records.collect(),
        })
    }
}

/// How many filters may select each entry of the largest deletion.
const OVERLAP_MAX: usize = 4;

fn check_count(count: usize) -> Result<(), ApiError> {
    if count <= ENTRIES_PER_REQUEST_MAX {
        return Ok(());
    }
    Err(ApiError::new(
        ErrorCode::PolicyViolation,
        "Unable to perform excessively large batch operation.",
    ))
}
