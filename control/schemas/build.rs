//! Writes the descriptors of Protobuf's well-known files for `protobuf::builtin`, so that the program needs no library for reflection.

use std::path::PathBuf;

fn main() -> std::io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    let folder = PathBuf::from(std::env::var_os("OUT_DIR").expect("cargo sets it"));
    std::fs::write(
        folder.join("well-known.pb"),
        prost_reflect::DescriptorPool::global().encode_to_vec(),
    )
}
