//! Host names, from the C library.

use std::ffi::{CStr, CString};
use std::{io, ptr};

use super::check;

/// Room for a name and its final zero. The kernel's names have at most 64 bytes.
const NAME_BYTES_MAX: usize = 256;

pub(crate) fn host_name() -> io::Result<String> {
    let mut name = [0u8; NAME_BYTES_MAX];
    // SAFETY: writes at most the given size, which leaves a final zero.
    check(unsafe { libc::gethostname(name.as_mut_ptr().cast(), NAME_BYTES_MAX - 1) })?;
    let name = CStr::from_bytes_until_nul(&name).map_err(io::Error::other)?;
    name.to_str().map(str::to_owned).map_err(io::Error::other)
}

/// Asks the system's resolver, which may take seconds.
pub(crate) fn canonical_name(host: &str) -> io::Result<String> {
    let name = CString::new(host)?;
    // SAFETY: addrinfo is plain data, for which zero (any family, no addresses) is valid.
    let mut hints: libc::addrinfo = unsafe { std::mem::zeroed() };
    hints.ai_flags = libc::AI_CANONNAME;
    hints.ai_socktype = libc::SOCK_STREAM;
    let mut found = ptr::null_mut();
    // SAFETY: the name ends with a zero, the service may be null, and `found` is writable.
    let code = unsafe { libc::getaddrinfo(name.as_ptr(), ptr::null(), &hints, &mut found) };
    match code {
        0 => {}
        libc::EAI_SYSTEM => return Err(io::Error::last_os_error()),
        _ => {
            // SAFETY: the message is static and ends with a zero.
            let why = unsafe { CStr::from_ptr(libc::gai_strerror(code)) };
            return Err(io::Error::other(why.to_string_lossy()));
        }
    }
    // SAFETY: success means that there is a first result. It is read before the list is freed, once.
    unsafe {
        let canonical = (*found).ai_canonname;
        let canonical = match canonical.is_null() {
            true => host.to_owned(),
            false => CStr::from_ptr(canonical).to_string_lossy().into_owned(),
        };
        libc::freeaddrinfo(found);
        Ok(canonical)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A broker that listens on every interface advertises this name to its clients.
    #[test]
    fn the_host_name_is_found() {
        assert!(!host_name().expect("a name").is_empty());
        assert!(
            canonical_name("localhost")
                .expect("known")
                .starts_with("localhost")
        );
        let too_long = "x".repeat(64); // rejected without asking a name server
        let unknown = canonical_name(&too_long).expect_err("a label has at most 63 bytes");
        assert!(!unknown.to_string().is_empty());
    }
}
