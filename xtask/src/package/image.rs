//! The container image: an OCI image layout in a tar file. Its one layer has the program, the sysroot's libraries, Bash and BusyBox,
//! and the scripts of `deploy/image`, which stand in for those of Kafka's images.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::contents::{Contents, DOCUMENTS, WORKLOADS};
use super::deployed;
use super::sysroot::Sysroot;
use super::tree::{self, EXECUTABLE, PLAIN, Tree};
use crate::shell::{self, Done};

/// The public authorities. The machine's own bundle may have private ones, too.
pub const AUTHORITIES: &str = "/usr/share/ca-certificates/mozilla";

/// The user of the image `apache/kafka`, so that its volumes can be taken over.
const USER: u32 = 1000;
/// The folders of that user. Group 0 may write, too: OpenShift runs any user, in that group.
const OWNED: [&str; 5] = [
    "bitnami",
    CONFLUENT,
    "etc/kafka/secrets",
    "mnt/shared/config",
    "var/lib/kafka",
];
/// Testcontainers' start scripts edit the files in this folder.
const CONFLUENT: &str = "etc/confluent/docker";
/// The shell, also as `sh`. Dash and Debian's BusyBox drop variables with a hyphen in their name, such as the TLS settings of
/// a listener `SSL-INTERNAL`.
const BASH: &str = "/bin/bash";
/// The tools for the shell.
pub const BUSYBOX: &str = "/bin/busybox";
const DATA: &str = "/var/lib/kafka/data";
const SECOND_NANOS: u64 = 1_000_000_000;

pub fn build(contents: &Contents, tree: &Tree, out: &Path) -> Done<PathBuf> {
    let Contents {
        version,
        time_seconds,
        ..
    } = contents;
    let architecture = contents.target.architecture;
    let (files, layout) = (Tree::new(tree.path("files"))?, Tree::new(tree.path("layout"))?);
    add_files(contents, &files)?;
    let plain = tree.path("layer.tar");
    let mut tar = files.tar(*time_seconds, 0);
    tar.arg("--anchored")
        .args(OWNED.map(|folder| format!("--exclude={folder}")));
    shell::run(
        tar.arg("-cf").arg(&plain).args(
            tree::entries(&files.path(""))?
                .iter()
                .flat_map(|top| top.file_name()),
        ),
    )?;
    shell::run(files.tar(*time_seconds, USER).arg("-rf").arg(&plain).args(OWNED))?;
    let diff_id = tree::sha256(&plain)?;
    shell::run(shell::program("gzip").arg("-n").arg(&plain))?;

    let layer = blob(&layout, &tree.path("layer.tar.gz"), "layer.v1.tar+gzip")?;
    let document = |value: Value, kind: &str| {
        tree.write("document", value.to_string(), PLAIN)?;
        blob(&layout, &tree.path("document"), kind)
    };
    let config = document(configuration(contents, &diff_id)?, "config.v1+json")?;
    let manifest = json!({"schemaVersion": 2, "mediaType": media_type("manifest.v1+json"), "config": config, "layers": [layer]});
    let mut manifest = document(manifest, "manifest.v1+json")?;
    manifest["platform"] = json!({"os": "linux", "architecture": architecture});
    // A runtime that lacks an image with a bare name would fetch whatever a public registry has under that name.
    let name = format!("localhost/ringlog:{version}");
    manifest["annotations"] = json!({
        "org.opencontainers.image.ref.name": version,
        // containerd, Docker and Podman call the loaded image so.
        "io.containerd.image.name": name,
    });
    // Podman drops the health check of an OCI image. If the index has several entries, `podman load` reads Docker's list instead.
    let mut latest = manifest.clone();
    latest["annotations"]["org.opencontainers.image.ref.name"] = json!("latest");
    let index = json!({"schemaVersion": 2, "mediaType": media_type("index.v1+json"), "manifests": [manifest, latest]});
    layout.write("index.json", index.to_string(), PLAIN)?;
    layout.write(
        "oci-layout",
        json!({"imageLayoutVersion": "1.0.0"}).to_string(),
        PLAIN,
    )?;
    // Without containerd's store, `docker load` reads only this list.
    let of_docker =
        json!([{"Config": blob_name(&config), "RepoTags": [name], "Layers": [blob_name(&layer)]}]);
    layout.write("manifest.json", of_docker.to_string(), PLAIN)?;

    let file = out.join(format!("ringlog-{version}-linux-{architecture}.oci.tar"));
    let names = ["oci-layout", "index.json", "manifest.json", "blobs"];
    shell::run(layout.tar(*time_seconds, 0).arg("-cf").arg(&file).args(names))?;
    Ok(file)
}

/// The broker opens this library at the first authentication with Kerberos, so `ldd` does not list it.
pub fn kerberos_library() -> PathBuf {
    kerberos_library_of(std::env::consts::ARCH)
}

fn kerberos_library_of(cpu: &str) -> PathBuf {
    format!("/usr/lib/{cpu}-linux-gnu/libgssapi_krb5.so.2").into()
}

fn add_files(contents: &Contents, files: &Tree) -> Done {
    let [licenses, workloads] = ["third-party.txt", WORKLOADS].map(|name| format!("{DOCUMENTS}/{name}"));
    for name in ["bin/ringlog", &licenses, &workloads] {
        files.copy(&contents.path(name), format!("usr/{name}"))?;
    }
    files.copy(&shell::root().join("LICENSE"), format!("usr/{DOCUMENTS}/LICENSE"))?;
    let (sysroot, cpu) = (contents.sysroot()?, contents.target.cpu);
    let libraries_of = |program: PathBuf| sysroot.libraries(&program, &kerberos_library_of(cpu));
    let mut libraries = BTreeSet::from([kerberos_library_of(cpu)]);
    libraries.extend(libraries_of(contents.path("bin/ringlog"))?);
    libraries.extend(libraries_of(sysroot.path(BASH))?);
    // `ldd` fails if BusyBox is linked statically.
    libraries.extend(libraries_of(sysroot.path(BUSYBOX)).unwrap_or_default());
    for library in &libraries {
        files.copy(&sysroot.path(library), library)?;
    }
    add_shell(sysroot, files)?;
    add_licenses(sysroot, &packages_of(sysroot, cpu, &libraries)?, files)?;
    let authorities = tree::entries(Path::new(AUTHORITIES))?;
    let bundle: Done<String> = authorities
        .iter()
        .map(|file| Ok(shell::read(file)? + "\n"))
        .collect();
    files.write("etc/ssl/certs/ca-certificates.crt", bundle?, PLAIN)?;
    files.write(
        "etc/nsswitch.conf",
        "passwd: files\ngroup: files\nhosts: files dns\n",
        PLAIN,
    )?;
    let users =
        format!("root:x:0:0::/:/sbin/nologin\nringlog:x:{USER}:{USER}::/var/lib/kafka:/sbin/nologin\n");
    files.write("etc/passwd", users, PLAIN)?;
    files.write("etc/group", format!("root:x:0:\nringlog:x:{USER}:\n"), PLAIN)?;
    for folder in OWNED
        .into_iter()
        .chain([DATA, "bitnami/kafka", "bitnami/kafka/data"])
    {
        files.folder(folder, 0o775)?;
    }
    // Kafka's examples keep their data in /tmp, and Kerberos its replay cache in /var/tmp.
    files.folder("tmp", 0o1777)?;
    files.folder("var/tmp", 0o1777)
}

/// The shell, its tools, and the scripts that Testcontainers calls. The entry point needs none of them.
fn add_shell(sysroot: &Sysroot, files: &Tree) -> Done {
    files.copy(&sysroot.path(BUSYBOX), "usr/bin/busybox")?;
    files.copy(&sysroot.path(BASH), "usr/bin/bash")?;
    files.link("usr/bin/sh", "bash")?;
    files.link("bin", "usr/bin")?;
    let tools = shell::output(sysroot.program(BUSYBOX).arg("--list"))?;
    for tool in tools
        .lines()
        .filter(|tool| !["busybox", "bash", "sh"].contains(tool))
    {
        files.link(format!("usr/bin/{tool}"), "busybox")?;
    }
    let script = |name: &str| deployed(&format!("image/{name}"));
    for name in ["kafka-configs", "kafka-storage", "zookeeper-server-start"] {
        files.write(format!("usr/bin/{name}"), script(name)?, EXECUTABLE)?;
    }
    for (name, source) in [
        ("run", "run"),
        ("launch", "launch"),
        ("configure", "configure"),
        ("ensure", "configure"),
        ("bash-config", "configure"),
    ] {
        files.write(format!("{CONFLUENT}/{name}"), script(source)?, 0o775)?;
    }
    files.write("etc/kafka/docker/run", script("run")?, EXECUTABLE)?;
    // Testcontainers for Go copies its start script there.
    files.folder("usr/sbin", EXECUTABLE)
}

/// The licenses of Debian packages, and the versions of their sources, which the GPL and the LGPL entitle recipients to.
fn add_licenses(sysroot: &Sysroot, packages: &BTreeSet<String>, files: &Tree) -> Done {
    let copyrights = packages
        .iter()
        .map(|package| format!("/usr/share/doc/{package}/copyright"));
    let texts = ["GPL-2", "GPL-3", "LGPL-2.1"].map(|name| format!("/usr/share/common-licenses/{name}"));
    for file in copyrights.chain(texts) {
        files.copy(&sysroot.path(&file), &file)?;
    }
    let format = "--showformat=${Package} ${Version}: apt-get source ${source:Package}=${source:Version}\\n";
    let sources = shell::output(sysroot.dpkg_query().args(["--show", format]).args(packages))?;
    files.write(format!("usr/{DOCUMENTS}/sources.txt"), sources, PLAIN)
}

/// The Debian packages of the shell, its tools and the libraries. A pattern finds each of them, whether
/// dpkg knows it below `/lib` or `/usr/lib`.
fn packages_of(sysroot: &Sysroot, cpu: &str, libraries: &BTreeSet<PathBuf>) -> Done<BTreeSet<String>> {
    let names = libraries
        .iter()
        .filter_map(|library| library.file_name()?.to_str());
    let patterns = names.map(|name| format!("*/lib/{cpu}-linux-gnu/{name}"));
    let patterns = patterns.chain([BASH, BUSYBOX].map(|program| format!("*{program}")));
    let found = shell::output(sysroot.dpkg_query().arg("--search").args(patterns))?;
    let packages = found.lines().filter_map(|line| line.split_once(':'));
    Ok(packages
        .filter(|(name, _)| !name.contains(' '))
        .map(|(name, _)| name.to_owned())
        .collect())
}

fn configuration(contents: &Contents, diff_id: &str) -> Done<Value> {
    Ok(json!({
        "created": contents.date("+%Y-%m-%dT%H:%M:%SZ")?,
        "os": "linux",
        "architecture": contents.target.architecture,
        "rootfs": {"type": "layers", "diff_ids": [format!("sha256:{diff_id}")]},
        "config": {
            "User": format!("{USER}:{USER}"),
            "Entrypoint": ["/usr/bin/ringlog", "serve", "--kafka-environment"],
            "Env": ["PATH=/usr/bin"],
            "WorkingDir": "/var/lib/kafka",
            "Volumes": {DATA: {}},
            "ExposedPorts": {"8081/tcp": {}, "9092/tcp": {}, "9644/tcp": {}},
            "StopSignal": "SIGTERM",
            "Healthcheck": {
                "Test": ["CMD", "/usr/bin/ringlog", "probe", "ready"],
                "Interval": 5 * SECOND_NANOS,
                "StartPeriod": 300 * SECOND_NANOS,
                // Testcontainers for Node waits for the first success.
                "StartInterval": SECOND_NANOS / 2,
            },
            "Labels": {
                "org.opencontainers.image.title": "ringlog",
                "org.opencontainers.image.version": contents.version,
                "org.opencontainers.image.revision": contents.commit,
            },
        },
    }))
}

/// Copies a file into the layout, and returns its descriptor.
fn blob(layout: &Tree, file: &Path, kind: &str) -> Done<Value> {
    let size = fs::metadata(file).map_err(tree::failed(file))?.len();
    let descriptor = json!({"mediaType": media_type(kind), "digest": format!("sha256:{}", tree::sha256(file)?), "size": size});
    layout.copy(file, blob_name(&descriptor))?;
    Ok(descriptor)
}

fn blob_name(descriptor: &Value) -> String {
    let digest = descriptor["digest"].as_str().unwrap_or_default();
    format!("blobs/{}", digest.replace(':', "/"))
}

fn media_type(kind: &str) -> String {
    format!("application/vnd.oci.image.{kind}")
}
