//! Installs the requirements of the foreign clients once: programs as Debian packages, everything else into `.cache/`.
//!
//! Each step stores its manifests in a stamp file. If a manifest changes, the step runs again.

use crate::shell::{self, Done};
use crate::{dataset, package};
use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

/// Program and its Debian package.
const PROGRAMS: [(&str, &str); 14] = [
    ("kcat", "kafkacat"),
    ("python3", "python3"),
    ("node", "nodejs"),
    ("npm", "npm"),
    ("go", "golang-go"),
    ("javac", "default-jdk-headless"),
    ("mvn", "maven"),
    ("etcd", "etcd-server"),
    ("etcdctl", "etcd-client"),
    ("openssl", "openssl"),
    ("nft", "nftables"),
    ("ip", "iproute2"),
    ("tmux", "tmux"),
    ("curl", "curl"),
];

/// Debian's ZooKeeper has no program in PATH.
const ZOOKEEPER: (&str, &str) = ("/usr/share/java/zookeeper.jar", "zookeeper");

const JAVA_CLIENTS: [&str; 2] = ["4.3.1", "4.4.0"];

/// SeaweedFS as a package of conda-forge, and as a Go module. Its releases have no versions that Go accepts, so a commit names it.
const SEAWEEDFS_PACKAGE: &str = "seaweedfs=4.18";
const SEAWEEDFS_MODULE: &str = "github.com/seaweedfs/seaweedfs@v0.0.0-20261109003541-7506e5f91cd6";

const MINIO_PACKAGE: &str = "minio-server=2025.01.20.14.49.07";

/// Suites in `tests/clients` that run a Java application. Their folders contain its source and a pom.xml that names its library.
const JAVA_APPLICATIONS: [&str; 3] = ["streams", "connect", "flink"];

/// Installs everything that the suites use. Fast if nothing is missing.
pub fn all() -> Done {
    programs(&PROGRAMS)?;
    watcher()?;
    zookeeper()?;
    python()?;
    browser()?;
    kafkajs()?;
    go()?;
    registry_clients()?;
    java()?;
    java_applications()?;
    kafka_on_zookeeper()?;
    kerberos()?;
    prometheus()?;
    seaweedfs()?;
    package_checkers()?;
    dataset::run().map(drop)
}

/// Installs what ends a test that hangs, and keeps its stacks.
pub fn watcher() -> Done {
    programs(&[("python3", "python3"), ("gdb", "gdb")])
}

pub fn instruction_counter() -> Done {
    programs(&[("valgrind", "valgrind")])
}

/// Installs the compiler of libFuzzer, and cargo-fuzz.
pub fn fuzzer() -> Done {
    programs(&[("c++", "g++")])?;
    if shell::have("cargo-fuzz") {
        return Ok(());
    }
    shell::step("installing cargo-fuzz");
    shell::run(shell::cargo().args(["install", "cargo-fuzz", "--locked", "--quiet"]))
}

/// Installs Kafka's broker and tools, for `compare`.
pub fn kafka() -> Done<PathBuf> {
    programs(&[("javac", "default-jdk-headless"), ("mvn", "maven")])?;
    console_tools()
}

/// Installs the S3 server, kcat, and Kafka with its `LocalTieredStorage`, for `tiered`.
pub fn tiered() -> Done {
    kafka()?;
    programs(&[("python3", "python3"), ("kcat", "kcat")])?;
    seaweedfs()?;
    let pom = shell::root().join("tests/tiered/kafka/pom.xml");
    let folder = shell::cache().join("java/tiered");
    once(
        "java-tiered",
        std::slice::from_ref(&pom),
        &folder.join("kafka-storage-4.3.1-test.jar"),
        || copy_dependencies(&pom, &folder, &["-DexcludeTransitive=true"]),
    )
}

/// Installs Kafka with MirrorMaker 2, and librdkafka, for `mirror`.
pub fn mirror() -> Done {
    kafka()?;
    python_with_clients()?;
    let pom = shell::root().join("tests/mirror/mirrormaker/pom.xml");
    let folder = shell::cache().join("java/mirrormaker");
    once(
        "java-mirrormaker",
        std::slice::from_ref(&pom),
        &folder.join("connect-mirror-4.3.1.jar"),
        || copy_dependencies(&pom, &folder, &["-DexcludeTransitive=true"]),
    )
}

/// Installs Python with the clients of the tests, for `powercut`.
pub fn python_with_clients() -> Done<PathBuf> {
    programs(&[("python3", "python3")])?;
    python()?;
    Ok(shell::cache().join("python/bin/python"))
}

/// Installs the stores, clients and Kafka, for `cluster`.
pub fn cluster() -> Done {
    programs(&PROGRAMS)?;
    zookeeper()?;
    python()?;
    java()
}

/// Installs the stores' servers for the tests of the crates. Returns the environment variables that name their paths.
pub fn stores() -> Done<[(&'static str, PathBuf); 2]> {
    let wanted = ["etcd", "etcdctl", "openssl", "javac"];
    let programs_wanted: Vec<_> = PROGRAMS
        .into_iter()
        .filter(|(name, _)| wanted.contains(name))
        .collect();
    programs(&programs_wanted)?;
    zookeeper()?;
    Ok([
        (
            "RINGLOG_TEST_ETCD",
            shell::find("etcd").unwrap_or_else(|| "etcd".into()),
        ),
        ("RINGLOG_TEST_ZOOKEEPER", ZOOKEEPER.0.into()),
    ])
}

fn zookeeper() -> Done {
    if Path::new(ZOOKEEPER.0).exists() {
        return Ok(());
    }
    apt_install(&[ZOOKEEPER.1])
}

fn programs(wanted: &[(&str, &str)]) -> Done {
    let missing: Vec<&str> = wanted
        .iter()
        .filter(|(name, _)| !shell::have(name))
        .map(|(_, package)| *package)
        .collect();
    if missing.is_empty() {
        return Ok(());
    }
    apt_install(&missing)
}

fn apt_install(packages: &[&str]) -> Done {
    let by_hand = format!("please install: {}", packages.join(" "));
    if !shell::have("apt-get") {
        return Err(format!("this is not a Debian system; {by_hand}"));
    }
    shell::step(&format!("apt-get install {}", packages.join(" ")));
    let apt = |arguments: &[&str]| {
        let mut command = if is_root() {
            shell::program("apt-get")
        } else {
            shell::program("sudo")
        };
        if !is_root() {
            command.args(["-n", "apt-get"]);
        }
        command
            .env("DEBIAN_FRONTEND", "noninteractive")
            .arg("-qq")
            .args(arguments);
        shell::run(&mut command)
    };
    apt(&["update"])
        .and_then(|()| apt(&[&["install", "-y", "--no-install-recommends"], packages].concat()))
        .map_err(|why| format!("{why}; {by_hand}"))
}

fn is_root() -> bool {
    fs::metadata("/proc/self").is_ok_and(|process| std::os::unix::fs::MetadataExt::uid(&process) == 0)
}

/// Runs `make` if the stamp of `name` differs from the manifests, or if `product` is missing.
fn once(name: &str, manifests: &[PathBuf], product: &Path, make: impl FnOnce() -> Done) -> Done {
    let mut wanted = String::new();
    for manifest in manifests {
        wanted += &shell::read(manifest)?;
    }
    let stamp = shell::cache().join(format!("{name}.stamp"));
    if product.exists() && fs::read_to_string(&stamp).is_ok_and(|found| found == wanted) {
        return Ok(());
    }
    shell::step(&format!("installing {name} into .cache"));
    fs::create_dir_all(shell::cache()).map_err(|why| format!(".cache: {why}"))?;
    make()?;
    fs::write(&stamp, wanted).map_err(|why| format!("{}: {why}", stamp.display()))
}

fn clients() -> PathBuf {
    shell::root().join("tests/clients")
}

/// Installs the Python linters for `verify` and returns their folder.
pub fn linters() -> Done<PathBuf> {
    programs(&[("python3", "python3")])?;
    virtual_environment("linters", &[shell::root().join("xtask/requirements.txt")])
}

/// Installs confluent-kafka and aiokafka, and the older confluent-kafka for clusters whose brokers are killed.
fn python() -> Done {
    let older = shell::root().join("tests/cluster/requirements.txt");
    virtual_environment("python-drills", &[older])?;
    let requirements = [
        clients().join("confluent/requirements.txt"),
        clients().join("aiokafka/requirements.txt"),
    ];
    virtual_environment("python", &requirements).map(|_| ())
}

/// Installs Chromium, and Playwright, which drives it through the console. The whole browser renders a toolbar for each window, and takes
/// three times as much CPU time as the headless shell.
pub fn browser() -> Done {
    programs(&[
        ("python3", "python3"),
        ("chromium-headless-shell", "chromium-headless-shell"),
    ])?;
    virtual_environment("browser", &[shell::root().join("tests/console/requirements.txt")]).map(drop)
}

/// Creates the virtual environment `.cache/NAME` from these requirement files. Returns its folder of programs.
fn virtual_environment(name: &str, requirements: &[PathBuf]) -> Done<PathBuf> {
    let home = shell::cache().join(name);
    let programs = home.join("bin");
    once(name, requirements, &programs.join("python"), || {
        let venv = || shell::run(shell::program("python3").args(["-m", "venv"]).arg(&home));
        if venv().is_err() {
            apt_install(&["python3-venv"])?; // Debian ships it separately from python3
            venv()?;
        }
        let mut pip = shell::program(home.join("bin/pip"));
        pip.args(["install", "--quiet", "--disable-pip-version-check"]);
        for file in requirements {
            pip.arg("-r").arg(file);
        }
        shell::run(&mut pip)
    })?;
    Ok(programs)
}

/// A KDC, the commands for its tickets, and the part of librdkafka's authentication that uses them. From conda-forge if possible: that
/// needs no root.
fn kerberos() -> Done {
    let home = shell::cache().join("kerberos");
    let has_conda = shell::have("micromamba");
    let server = match has_conda {
        true => home.join("sbin/krb5kdc"),
        false => "/usr/sbin/krb5kdc".into(),
    };
    if server.exists() {
        return Ok(());
    }
    if !has_conda {
        return apt_install(&[
            "krb5-kdc",
            "krb5-admin-server",
            "krb5-user",
            "libsasl2-modules-gssapi-mit",
        ]);
    }
    shell::step("installing kerberos into .cache");
    conda_forge("kerberos", &["krb5", "cyrus-sasl"])
}

/// Installs what `package` needs beside the tools of every Debian system.
pub fn packagers() -> Done {
    programs(&[("strip", "binutils"), ("dpkg-shlibdeps", "dpkg-dev")])?;
    if !Path::new(package::BUSYBOX).exists() {
        apt_install(&["busybox-static"])?;
    }
    match Path::new(package::AUTHORITIES).exists() && package::kerberos_library().exists() {
        true => Ok(()),
        false => apt_install(&["ca-certificates", "libgssapi-krb5-2"]),
    }
}

/// The checkers of the packages, the chart and the compose file. Debian has neither Helm nor the API server of Kubernetes.
fn package_checkers() -> Done {
    packagers()?;
    programs(&[
        ("lintian", "lintian"),
        ("umoci", "umoci"),
        ("pgrep", "procps"),
        ("systemd-analyze", "systemd"),
    ])?;
    if !shell::have("micromamba") {
        shell::step("no micromamba: left out are the tests with helm, kube-apiserver and docker-compose");
        return Ok(());
    }
    let wanted = shell::root().join("tests/packages/conda-forge.txt");
    let product = shell::cache().join("kubernetes/bin/helm");
    once("kubernetes", std::slice::from_ref(&wanted), &product, || {
        conda_forge("kubernetes", &["--file", &wanted.to_string_lossy()])
    })
}

/// The S3 server of the tests. Debian has none. Without micromamba, Go builds it, which takes minutes.
fn seaweedfs() -> Done {
    let program = shell::cache().join("seaweedfs/bin/weed");
    if program.exists() {
        return Ok(());
    }
    shell::step("installing seaweedfs into .cache");
    if shell::have("micromamba") {
        return conda_forge("seaweedfs", &[SEAWEEDFS_PACKAGE]);
    }
    // `go install` refuses a module that replaces some of its dependencies.
    let build =
        r#"go mod download "$1" && go build -C "$(go env GOMODCACHE)/$1" -buildvcs=false -o "$2" ./weed"#;
    let mut go = shell::program("sh");
    shell::run(go.args(["-c", build, "sh", SEAWEEDFS_MODULE]).arg(program))
}

/// Installs MinIO and Azurite, which the gate does not use.
pub fn emulators() -> Done {
    node_modules(
        "azurite",
        &shell::root().join("tests/tiered/azurite/package.json"),
    )?;
    if shell::cache().join("minio/bin/minio").exists() {
        return Ok(());
    }
    if !shell::have("micromamba") {
        shell::step("no micromamba: left out are the tests with MinIO");
        return Ok(());
    }
    shell::step("installing minio into .cache");
    conda_forge("minio", &[MINIO_PACKAGE])
}

/// Creates the environment `.cache/NAME`.
fn conda_forge(name: &str, packages: &[&str]) -> Done {
    let mut install = shell::program("micromamba");
    install.args([
        "create",
        "--yes",
        "--quiet",
        "--channel",
        "conda-forge",
        "--prefix",
    ]);
    shell::run(install.arg(shell::cache().join(name)).args(packages))
}

/// Only unpacks Debian's Prometheus. Its installation would start a service that listens on all interfaces.
fn prometheus() -> Done {
    let home = shell::cache().join("prometheus");
    // Debian 12 has both programs in the first package.
    for name in ["prometheus", "promtool"] {
        if shell::have(name) || home.join("usr/bin").join(name).exists() {
            continue;
        }
        shell::step(&format!("unpacking {name} into .cache"));
        fs::create_dir_all(&home).map_err(|why| format!("{}: {why}", home.display()))?;
        let unpack =
            format!("apt-get -qq download {name} && dpkg-deb --extract {name}_*.deb . && rm {name}_*.deb");
        let unpack = || shell::run(shell::program("sh").current_dir(&home).args(["-c", &unpack]));
        if unpack().is_err() {
            // This installs nothing, but updates the lists of packages, which may be missing or old.
            let updated = apt_install(&[]).and_then(|()| unpack());
            updated.map_err(|why| format!("{why} {name}"))?;
        }
    }
    Ok(())
}

fn kafkajs() -> Done {
    node_modules("kafkajs", &clients().join("kafkajs/package.json"))
}

/// Installs the dependencies of a package.json into `.cache/NAME`.
fn node_modules(name: &str, manifest: &Path) -> Done {
    let home = shell::cache().join(name);
    once(name, &[manifest.to_owned()], &home.join("node_modules"), || {
        fs::create_dir_all(&home).map_err(|why| why.to_string())?;
        fs::copy(manifest, home.join("package.json")).map_err(|why| why.to_string())?;
        let mut npm = shell::program("npm");
        npm.current_dir(&home).args([
            "install",
            "--no-package-lock",
            "--no-audit",
            "--no-fund",
            "--silent",
        ]);
        shell::run(&mut npm)
    })
}

/// Installs the serializers for Python, JavaScript and Go that the tests of the schema registry use.
fn registry_clients() -> Done {
    let sources = shell::root().join("tests/registry/clients");
    virtual_environment("registry-python", &[sources.join("python/requirements.txt")])?;
    node_modules("registry-node", &sources.join("node/package.json"))?;
    let mut build = shell::program("go");
    build.current_dir(sources.join("go")).args(["build", "-o"]);
    shell::run(build.arg(shell::cache().join("registry-go/program")))
}

/// Builds the Go programs on every run: go's own cache decides what to compile.
fn go() -> Done {
    let home = shell::cache().join("go");
    fs::create_dir_all(&home).map_err(|why| format!("{}: {why}", home.display()))?;
    let mut build = shell::program("go");
    build
        .current_dir(clients().join("go"))
        .args(["build", "-o"])
        .arg(&home)
        .args([
            "./franz-go",
            "./sarama",
            "./administration",
            "./transactions",
            "./shares",
            "./tokens",
            "./logins",
            "./replay",
            "./mover",
            "./cordon",
        ]);
    shell::run(&mut build)
        .map_err(|why| format!("{why} (tests/clients/go/go.mod names the required version of Go)"))
}

fn java() -> Done {
    let home = shell::cache().join("java");
    let pom = clients().join("java/pom.xml");
    for version in JAVA_CLIENTS {
        let folder = home.join(format!("clients-{version}"));
        once(
            &format!("java-clients-{version}"),
            std::slice::from_ref(&pom),
            &folder.join(format!("kafka-clients-{version}.jar")),
            || copy_dependencies(&pom, &folder, &[&format!("-Dkafka.version={version}")]),
        )?;
    }
    archive_classes(&console_tools()?)?;
    let mut sources = java_files(&clients().join("java/src"))?;
    sources.push(shell::root().join("tests/cluster/Load.java"));
    sources.push(shell::root().join("tests/mirror/Mover.java"));
    compile(
        "java",
        &sources,
        &home.join("clients-4.4.0"),
        &home.join("classes"),
    )
}

fn java_applications() -> Done {
    let home = shell::cache().join("java");
    for name in JAVA_APPLICATIONS {
        let folder = clients().join(name);
        let pom = folder.join("pom.xml");
        let jars = home.join(name);
        once(&format!("java-{name}"), std::slice::from_ref(&pom), &jars, || {
            let _ = fs::remove_dir_all(&jars); // or the former versions stay in the class path
            copy_dependencies(&pom, &jars, &[])
        })?;
        compile(
            name,
            &java_files(&folder)?,
            &jars,
            &home.join(format!("classes-{name}")),
        )?;
    }
    Ok(())
}

/// Installs Kafka 3.9, a source of the suite `mirror`.
fn kafka_on_zookeeper() -> Done {
    let pom = shell::root().join("tests/mirror/kafka/pom.xml");
    let jars = shell::cache().join("java/kafka-3.9");
    once("java-kafka-3.9", std::slice::from_ref(&pom), &jars, || {
        let _ = fs::remove_dir_all(&jars); // or the former versions stay in the class path
        copy_dependencies(&pom, &jars, &[])
    })
}

fn java_files(folder: &Path) -> Done<Vec<PathBuf>> {
    let mut files: Vec<PathBuf> = fs::read_dir(folder)
        .map_err(|why| format!("{}: {why}", folder.display()))?
        .filter_map(|entry| entry.ok().map(|entry| entry.path()))
        .filter(|path| path.extension().is_some_and(|extension| extension == "java"))
        .collect();
    files.sort();
    Ok(files)
}

fn compile(name: &str, sources: &[PathBuf], jars: &Path, classes: &Path) -> Done {
    once(&format!("{name}-classes"), sources, classes, || {
        let mut javac = shell::program("javac");
        javac.args(["-Xlint:all", "-Werror", "-d"]).arg(classes);
        javac.arg("-cp").arg(jars.join("*")).args(sources);
        shell::run(&mut javac)
    })
}

fn console_tools() -> Done<PathBuf> {
    let pom = clients().join("java/tools/pom.xml");
    let folder = shell::cache().join("java/tools-4.3.1");
    once(
        "java-tools",
        std::slice::from_ref(&pom),
        &folder.join("kafka_2.13-4.3.1.jar"),
        || copy_dependencies(&pom, &folder, &[]),
    )?;
    Ok(folder)
}

/// Records the classes that one of Kafka's tools loads (class data sharing). The suites start these tools hundreds of times, and a JVM
/// that maps the archive needs about a second less of the processor.
fn archive_classes(jars: &Path) -> Done {
    let archive = jars.with_file_name("tools-4.3.1.jsa");
    let properties = jars.with_file_name("timeouts.properties");
    let pom = clients().join("java/tools/pom.xml");
    once("java-tools-archive", &[pom], &archive, || {
        let failed = |why| format!("{}: {why}", archive.display());
        // The tool gives up on this listener, which never answers. By then it has loaded most of its classes.
        let silent = TcpListener::bind("127.0.0.1:0").map_err(failed)?;
        fs::write(
            &properties,
            "request.timeout.ms=1000\ndefault.api.timeout.ms=1000\n",
        )
        .map_err(failed)?;
        let mut java = shell::program("java");
        java.arg(format!("-XX:ArchiveClassesAtExit={}", archive.display()));
        java.args(["-XX:TieredStopAtLevel=1", "-cp"]).arg(jars.join("*"));
        java.args(["kafka.admin.ConfigCommand", "--describe", "--entity-type=brokers"]);
        java.arg(format!(
            "--bootstrap-server={}",
            silent.local_addr().map_err(failed)?
        ));
        let _timed_out = shell::output(java.arg("--command-config").arg(&properties));
        Ok(())
    })
}

fn copy_dependencies(pom: &Path, folder: &Path, more: &[&str]) -> Done {
    let mut mvn = shell::program("mvn");
    mvn.args(["-q", "-B", "-f"])
        .arg(pom)
        .args(more)
        .arg("dependency:copy-dependencies");
    mvn.arg(format!("-DoutputDirectory={}", folder.display()));
    shell::run(&mut mvn)
}
