//! The fuzz targets as functions, and their seeds. libFuzzer searches with them; an ordinary test replays them (`tests/fuzz_replay`).

mod choices;
mod directory;
mod operations;
#[cfg(feature = "all-parsers")]
pub mod seeds;
pub mod targets;

/// The program of a target in `fuzz_targets/`. Only cargo-fuzz links libFuzzer, so that no other build needs a C++ compiler.
#[macro_export]
macro_rules! program {
    ($name:ident) => {
        #[cfg(fuzzing)]
        libfuzzer_sys::fuzz_target!(|input: &[u8]| { $crate::targets::$name::run(input) });

        #[cfg(not(fuzzing))]
        fn main() -> std::process::ExitCode {
            eprintln!(
                "built without libFuzzer: use `cargo fuzz run {}`",
                stringify!($name)
            );
            std::process::ExitCode::FAILURE
        }
    };
}
