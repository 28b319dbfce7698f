//! The functions of MIT's `libgssapi_krb5`, as `gssapi/gssapi.h` and `gssapi_ext.h` declare them (RFC 2744).

use std::ffi::{CStr, c_char, c_int, c_void};
use std::ptr;
use std::sync::OnceLock;

use super::error::{GssapiError, Unavailable};
use crate::core::is_simulated;

/// The name has the version of the interface. Every distribution of Linux uses it.
const FILE: &CStr = c"libgssapi_krb5.so.2";

/// The upper half of a status has errors, the lower half has remarks.
const ERRORS: u32 = 0xffff_0000;
/// `GSS_S_FAILURE`: only the mechanism's own status says more.
const FAILURE: u32 = 13 << 16;

/// A context, a credential or a name. The library owns what is behind it.
pub(super) type Handle = *mut c_void;

/// `gss_buffer_desc`
#[repr(C)]
pub(super) struct Buffer {
    length: usize,
    value: *mut c_void,
}

/// `gss_OID_desc`
#[repr(C)]
pub(super) struct Oid {
    length: u32,
    elements: *const u8,
}

/// `gss_OID_set_desc`
#[repr(C)]
pub(super) struct OidSet {
    pub count: usize,
    pub elements: *const Oid,
}

/// `gss_key_value_element_desc`
#[repr(C)]
pub(super) struct KeyValue {
    pub key: *const c_char,
    pub value: *const c_char,
}

/// `gss_key_value_set_desc`
#[repr(C)]
pub(super) struct KeyValueSet {
    pub count: u32,
    pub elements: *const KeyValue,
}

// SAFETY: it points to constants.
unsafe impl Sync for Oid {}

const fn oid(elements: &'static [u8]) -> Oid {
    Oid {
        length: elements.len() as u32,
        elements: elements.as_ptr(),
    }
}

/// The mechanism Kerberos 5 (RFC 4121): 1.2.840.113554.1.2.2.
pub(super) static KERBEROS: Oid = oid(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02");
/// A principal in the form `name@REALM`, for which no name server is asked: 1.2.840.113554.1.2.2.1.
pub(super) static PRINCIPAL_NAME: Oid = oid(b"\x2a\x86\x48\x86\xf7\x12\x01\x02\x02\x01");

/// Declares the functions, and finds them by their names.
macro_rules! functions {
    ($($name:ident($($argument:ty),*);)*) => {
        /// Each function returns a status, and writes the mechanism's own one through its first argument.
        pub(super) struct Library {
            $(pub $name: unsafe extern "C" fn($($argument),*) -> u32,)*
        }

        impl Library {
            fn load() -> Result<Library, Unavailable> {
                // SAFETY: the name ends with a zero. The library's constructors have no conditions.
                let library = unsafe { libc::dlopen(FILE.as_ptr(), libc::RTLD_NOW | libc::RTLD_LOCAL) };
                if library.is_null() {
                    return Err(last_error());
                }
                Ok(Library {
                    $($name: {
                        let name = concat!(stringify!($name), "\0");
                        // SAFETY: the library stays open until the process ends, and the name ends with a zero.
                        let found = unsafe { libc::dlsym(library, name.as_ptr().cast()) };
                        if found.is_null() {
                            return Err(last_error());
                        }
                        // SAFETY: the library's headers declare the function of this name with these types.
                        unsafe {
                            std::mem::transmute::<*mut c_void, unsafe extern "C" fn($($argument),*) -> u32>(found)
                        }
                    },)*
                })
            }
        }
    };
}

functions! {
    gss_accept_sec_context(
        *mut u32, *mut Handle, Handle, *const Buffer, *const c_void, *mut Handle, *mut *const Oid, *mut Buffer,
        *mut u32, *mut u32, *mut Handle
    );
    gss_acquire_cred_from(
        *mut u32, Handle, u32, *const OidSet, c_int, *const KeyValueSet, *mut Handle, *mut *const OidSet, *mut u32
    );
    gss_canonicalize_name(*mut u32, Handle, *const Oid, *mut Handle);
    gss_delete_sec_context(*mut u32, *mut Handle, *mut Buffer);
    gss_display_name(*mut u32, Handle, *mut Buffer, *mut *const Oid);
    gss_display_status(*mut u32, u32, c_int, *const Oid, *mut u32, *mut Buffer);
    gss_import_name(*mut u32, *const Buffer, *const Oid, *mut Handle);
    gss_release_buffer(*mut u32, *mut Buffer);
    gss_release_cred(*mut u32, *mut Handle);
    gss_release_name(*mut u32, *mut Handle);
    gss_unwrap(*mut u32, Handle, *const Buffer, *mut Buffer, *mut c_int, *mut u32);
    gss_wrap(*mut u32, Handle, c_int, u32, *const Buffer, *mut c_int, *mut Buffer);
}

fn last_error() -> Unavailable {
    // SAFETY: the text is valid until this thread's next call of the loader, and is copied before.
    let why = unsafe {
        match libc::dlerror() {
            text if text.is_null() => FILE.to_string_lossy().into_owned(),
            text => CStr::from_ptr(text).to_string_lossy().into_owned(),
        }
    };
    Unavailable(why)
}

impl Library {
    /// Loads the library on the first call. It stays loaded.
    pub fn get() -> Result<&'static Library, Unavailable> {
        static LOADED: OnceLock<Result<Library, Unavailable>> = OnceLock::new();
        if is_simulated() {
            return Err(Unavailable("a simulated machine has no Kerberos".to_owned()));
        }
        LOADED.get_or_init(Library::load).as_ref().map_err(Clone::clone)
    }

    /// Calls a function. Returns the remarks of its status.
    pub fn call(&self, function: impl FnOnce(&mut u32) -> u32) -> Result<u32, GssapiError> {
        let mut of_mechanism = 0;
        let status = function(&mut of_mechanism);
        if status & ERRORS == 0 {
            return Ok(status);
        }
        let general = self.text(GENERAL, status);
        let text = match of_mechanism {
            0 => general,
            _ if status & ERRORS == FAILURE => self.text(OF_MECHANISM, of_mechanism),
            _ => format!("{general}: {}", self.text(OF_MECHANISM, of_mechanism)),
        };
        Err(GssapiError {
            of_mechanism,
            text,
            is_own: false,
        })
    }

    /// The first line of a status's text.
    fn text(&self, kind: c_int, status: u32) -> String {
        let (mut ignored, mut position) = (0, 0);
        let mut text = Output::new(self);
        // SAFETY: all pointers are valid, and the library writes a buffer that it owns.
        unsafe {
            (self.gss_display_status)(
                &mut ignored,
                status,
                kind,
                &KERBEROS,
                &mut position,
                text.as_mut_ptr(),
            )
        };
        String::from_utf8_lossy(text.bytes()).into_owned()
    }
}

/// `GSS_C_GSS_CODE`: a status that all mechanisms have.
const GENERAL: c_int = 1;
/// `GSS_C_MECH_CODE`: one of the mechanism.
const OF_MECHANISM: c_int = 2;

impl Buffer {
    /// Lets the library read bytes. They must outlive the buffer.
    pub fn reading(bytes: &[u8]) -> Buffer {
        Buffer {
            length: bytes.len(),
            value: bytes.as_ptr().cast_mut().cast(),
        }
    }
}

/// Bytes that the library returns.
pub(super) struct Output<'a> {
    library: &'a Library,
    buffer: Buffer,
}

impl<'a> Output<'a> {
    pub fn new(library: &'a Library) -> Output<'a> {
        let buffer = Buffer {
            length: 0,
            value: ptr::null_mut(),
        };
        Output { library, buffer }
    }

    pub fn as_mut_ptr(&mut self) -> *mut Buffer {
        &mut self.buffer
    }

    pub fn bytes(&self) -> &[u8] {
        if self.buffer.value.is_null() {
            return &[];
        }
        // SAFETY: the library has written the length of what it allocated, which is freed when `self` is dropped.
        unsafe { std::slice::from_raw_parts(self.buffer.value.cast(), self.buffer.length) }
    }
}

impl Drop for Output<'_> {
    fn drop(&mut self) {
        // SAFETY: the buffer is empty, or the library has allocated it. Nobody uses it any more.
        unsafe { (self.library.gss_release_buffer)(&mut 0, &mut self.buffer) };
    }
}
