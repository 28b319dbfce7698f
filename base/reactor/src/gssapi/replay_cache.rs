//! Where the library remembers the tokens that it has accepted, so that a recorded one cannot be used again.
//!
//! It uses a file in `/var/tmp`, and fails every authentication if it cannot write there. It then gets a file in memory, which ends
//! with the process, like the cache of Kafka. The library reuses the entries of old tokens, so the file stays small.

use std::env::var_os;
use std::ffi::{CStr, CString};
use std::os::unix::ffi::OsStringExt;
use std::sync::OnceLock;

/// The name of the cache for all keys of this process. `None`: the library's own choice.
pub(super) fn replay_cache() -> Option<&'static CStr> {
    static NAME: OnceLock<Option<CString>> = OnceLock::new();
    NAME.get_or_init(|| if is_own_choice_usable() { None } else { in_memory() })
        .as_deref()
}

fn is_own_choice_usable() -> bool {
    // With these variables, the operator has chosen the cache.
    if var_os("KRB5RCACHENAME").is_some() || var_os("KRB5RCACHETYPE").is_some() {
        return true;
    }
    let directory = var_os("KRB5RCACHEDIR").or_else(|| var_os("TMPDIR"));
    let directory = directory.unwrap_or_else(|| "/var/tmp".into());
    let Ok(path) = CString::new(directory.into_vec()) else {
        return false;
    };
    // SAFETY: the path ends with a zero, and outlives the call.
    unsafe { libc::access(path.as_ptr(), libc::W_OK | libc::X_OK) == 0 }
}

fn in_memory() -> Option<CString> {
    // SAFETY: the name ends with a zero. The descriptor stays open until the process ends.
    let descriptor = unsafe { libc::memfd_create(c"kerberos-replay-cache".as_ptr(), libc::MFD_CLOEXEC) };
    if descriptor < 0 {
        return None;
    }
    tracing::info!("Kerberos cannot write its replay cache to the disk, and keeps it in memory");
    CString::new(format!("file2:/proc/self/fd/{descriptor}")).ok()
}
