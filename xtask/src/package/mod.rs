//! `cargo xtask package`: the Debian package, the tarball and the container image. The files that they ship are in `deploy/`.

mod contents;
mod debian;
mod image;
mod licenses;
mod sysroot;
mod tarball;
mod target;
mod tree;

pub use image::{AUTHORITIES, BUSYBOX, kerberos_library};
pub use target::Target;

use std::path::{Path, PathBuf};

use crate::shell::{self, Done};
use crate::{build, install};
use contents::Contents;
use tree::Tree;

const USAGE: &str = "\
usage: cargo xtask package [KIND]... [OPTION]...

  KIND            deb, tarball or image (default: all three)
  --target NAME   amd64 or arm64, or Rust's target triple (default: this machine's architecture)
  --binary FILE   package this program, instead of a release build
  --out FOLDER    write the packages and SHA256SUMS there (default: target/package; for another architecture, target/package-arm64 or -amd64)";

/// Writes one kind of package into the output folder, and returns its file. The tree is empty, for its files.
type Packager = fn(&Contents, &Tree, &Path) -> Done<PathBuf>;

const KINDS: [(&str, Packager); 3] = [
    ("deb", debian::build),
    ("tarball", tarball::build),
    ("image", image::build),
];

#[derive(Debug, Default, PartialEq)]
struct Options {
    /// Empty: all.
    kinds: Vec<String>,
    target: Option<Target>,
    binary: Option<PathBuf>,
    out: Option<PathBuf>,
}

pub fn run(arguments: &[String]) -> Done {
    if matches!(arguments, [word] if word == "help" || word == "--help") {
        println!("{USAGE}");
        return Ok(());
    }
    let options = Options::parse(arguments).map_err(|why| format!("{why}\n\n{USAGE}"))?;
    if options.wants("deb") || options.wants("image") {
        install::require(&["packagers"])?;
    }
    let target = options.target.map_or_else(Target::native, Ok)?;
    target.check_tools()?;
    let binary = options.binary.clone().map_or_else(|| target.build_broker(), Ok)?;
    // Each architecture has a folder of its own, so that its SHA256SUMS replaces no other.
    let folder = match target.is_native() {
        true => "package".to_owned(),
        false => format!("package-{}", target.architecture),
    };
    let out = options
        .out
        .clone()
        .unwrap_or_else(|| build::target().join(folder));
    let staging = Tree::new(out.join(".staging"))?;
    let contents = Contents::of(&binary, target, &staging)?;
    let mut sums = String::new();
    for (kind, build) in KINDS.iter().filter(|(kind, _)| options.wants(kind)) {
        let file = build(&contents, &Tree::new(staging.path(kind))?, &out)?;
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        sums += &format!("{}  {name}\n", tree::sha256(&file)?);
        println!("{}", file.display());
    }
    let file = out.join("SHA256SUMS");
    std::fs::write(&file, sums).map_err(tree::failed(&file))
}

impl Options {
    fn parse(arguments: &[String]) -> Done<Options> {
        let mut options = Options::default();
        let mut words = arguments.iter();
        while let Some(word) = words.next() {
            // Other programs run in the root of the repository, so a relative path would change its meaning.
            let mut path = || {
                let path = words.next().and_then(|path| std::path::absolute(path).ok());
                path.ok_or_else(|| format!("{word} needs a value"))
            };
            match word.as_str() {
                "--binary" => options.binary = Some(path()?),
                "--target" => {
                    let name = words.next().ok_or("--target needs a value")?;
                    options.target = Some(Target::named(name)?);
                }
                "--out" => options.out = Some(path()?),
                kind if KINDS.iter().any(|(known, _)| *known == kind) => options.kinds.push(word.clone()),
                other => return Err(format!("{other}: no such kind or option")),
            }
        }
        Ok(options)
    }

    fn wants(&self, kind: &str) -> bool {
        self.kinds.is_empty() || self.kinds.iter().any(|wanted| wanted == kind)
    }
}

/// The text of a file in `deploy/`.
fn deployed(name: &str) -> Done<String> {
    shell::read(&shell::root().join("deploy").join(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A typing error must not start a build of many minutes.
    #[test]
    fn options_select_kinds_or_are_refused() {
        let parse =
            |line: &str| Options::parse(&line.split_whitespace().map(str::to_owned).collect::<Vec<_>>());
        let options = parse("deb --binary /b").expect("valid");
        assert!(options.wants("deb") && !options.wants("image"));
        assert_eq!(options.binary, Some(PathBuf::from("/b")));
        assert!(parse("").expect("valid").wants("image"));
        for name in ["arm64", "aarch64", "aarch64-unknown-linux-gnu"] {
            let options = parse(&format!("--target {name}")).expect("valid");
            assert_eq!(options.target, Some(Target::ARM64));
        }
        for wrong in [
            "rpm",
            "--target",
            "--target aarch64-apple-darwin",
            "--out",
            "--binary=/b",
        ] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
