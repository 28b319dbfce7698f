//! The Debian package.

use std::path::{Path, PathBuf};

use super::contents::{Contents, DOCUMENTS};
use super::deployed;
use super::sysroot::Sysroot;
use super::tree::{EXECUTABLE, PLAIN, Tree};
use crate::shell::{self, Done};

const CONFIGURATION: &str = "/etc/ringlog/server.properties";

pub fn build(contents: &Contents, tree: &Tree, out: &Path) -> Done<PathBuf> {
    let (version, architecture) = (&contents.version, contents.target.architecture);
    let maintainer = maintainer();
    tree.copy(&contents.path(""), "usr")?;
    tree.write(CONFIGURATION, deployed("server.properties")?, PLAIN)?;
    tree.write(
        "lib/systemd/system/ringlog.service",
        deployed("ringlog.service")?,
        PLAIN,
    )?;
    tree.write(
        format!("usr/{DOCUMENTS}/copyright"),
        deployed("debian/copyright")?,
        PLAIN,
    )?;
    let overrides = deployed("debian/lintian-overrides")?;
    tree.write("usr/share/lintian/overrides/ringlog", overrides, PLAIN)?;
    let changelog = format!("usr/{DOCUMENTS}/changelog");
    let date = contents.date("--rfc-email")?;
    let entry = format!(
        "ringlog ({version}) unstable; urgency=medium\n\n  * See CHANGELOG.md.\n\n -- {maintainer}  {date}\n"
    );
    tree.write(&changelog, entry, PLAIN)?;
    shell::run(shell::program("gzip").arg("-9n").arg(tree.path(changelog)))?;

    let in_tree = |script: &str| {
        shell::output(
            shell::program("sh")
                .args(["-c", script])
                .current_dir(tree.path("")),
        )
    };
    let sums = in_tree("find lib usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum")?;
    let bytes = in_tree("find . -type f -printf '%s\\n'")?;
    let kibibytes: u64 = bytes
        .lines()
        .flat_map(str::parse::<u64>)
        .map(|bytes| bytes.div_ceil(1024))
        .sum();
    let control = deployed("debian/control")?
        .replace("@VERSION@", version)
        .replace("@ARCHITECTURE@", architecture)
        .replace("@MAINTAINER@", &maintainer)
        .replace("@KIBIBYTES@", &kibibytes.to_string())
        .replace("@LIBRARIES@", &libraries(contents.sysroot()?, tree)?);
    tree.write("DEBIAN/control", control, PLAIN)?;
    tree.write("DEBIAN/md5sums", sums, PLAIN)?;
    tree.write("DEBIAN/conffiles", format!("{CONFIGURATION}\n"), PLAIN)?;
    for script in ["postinst", "prerm", "postrm"] {
        tree.write(
            format!("DEBIAN/{script}"),
            deployed(&format!("debian/{script}"))?,
            EXECUTABLE,
        )?;
    }

    let file = out.join(format!("ringlog_{version}_{architecture}.deb"));
    let mut pack = shell::program("dpkg-deb");
    pack.env("SOURCE_DATE_EPOCH", contents.time_seconds.to_string());
    // xz, the default, takes ten times as long.
    pack.args(["--root-owner-group", "-Zgzip", "-z6", "--build"]);
    shell::output(pack.arg(tree.path("")).arg(&file))?;
    Ok(file)
}

/// From the variables of Debian's own tools.
fn maintainer() -> String {
    let variable = |name: &str, default: &str| std::env::var(name).unwrap_or_else(|_| default.to_owned());
    let name = variable("DEBFULLNAME", "The ringlog authors");
    format!("{name} <{}>", variable("DEBEMAIL", "ringlog@example.org"))
}

/// The packages of the libraries that the program needs, with their least versions.
fn libraries(sysroot: &Sysroot, tree: &Tree) -> Done<String> {
    // The tool runs only in the folder of a source package.
    let source = Tree::new(tree.path("source"))?;
    source.write(
        "debian/control",
        "Source: ringlog\n\nPackage: ringlog\nArchitecture: any\n",
        PLAIN,
    )?;
    let mut search = sysroot.dpkg_shlibdeps();
    search
        .current_dir(source.path(""))
        .arg("-O")
        .arg(tree.path("usr/bin/ringlog"));
    let said = shell::output(&mut search)?;
    let found = said.trim().strip_prefix("shlibs:Depends=").map(str::to_owned);
    found.ok_or_else(|| format!("dpkg-shlibdeps names no libraries: {said}"))
}
