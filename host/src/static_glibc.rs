//! What a program needs when it is linked with glibc statically, and so cannot load libraries.

use std::ffi::{CStr, c_char, c_int, c_uint, c_void};

#[expect(unsafe_code, reason = "two functions of glibc; no crate declares the first")]
unsafe extern "C" {
    fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
    fn getrandom(buffer: *mut c_void, length: usize, flags: c_uint) -> isize;
}

/// Makes glibc ignore `/etc/nsswitch.conf`. Call it before any thread is started.
///
/// The modules which that file names are built for the machine's glibc, and can crash a program that contains another one.
/// `files` and `dns` are part of glibc since 2.34.
pub(crate) fn use_built_in_lookups() {
    for (database, services) in [(c"hosts", c"files dns"), (c"passwd", c"files"), (c"group", c"files")] {
        #[expect(unsafe_code, reason = "a function of glibc")]
        // SAFETY: both arguments are static C strings. The call fails only for an unknown database, or without memory.
        let _ = unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
    }
}

/// Replaces `dlsym`, which finds nothing in a static program. The crate `getrandom` uses it to find the system call, and
/// would otherwise need `/dev/urandom`.
///
/// # Safety
/// `name` must be a C string.
#[cfg_attr(target_feature = "crt-static", unsafe(export_name = "dlsym"))]
#[cfg_attr(not(target_feature = "crt-static"), expect(dead_code, reason = "only a static program exports it"))]
#[expect(unsafe_code, reason = "it has the signature of a function of glibc")]
unsafe extern "C" fn find_symbol(_library: *mut c_void, name: *const c_char) -> *mut c_void {
    // SAFETY: the caller passes a C string.
    let name = unsafe { CStr::from_ptr(name) };
    if name == c"getrandom" { getrandom as *mut c_void } else { std::ptr::null_mut() }
}
