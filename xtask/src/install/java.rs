//! Installs jars with Maven, and compiles the Java programs of the suites, into `.cache/java/`.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use super::stamp::once;
use crate::shell::{self, Done};

pub const JAVA: &str = "25";
/// Runs the clients before 3.9.1, whose SASL needs a method that Java 24 has disabled.
pub const OLD_JAVA: &str = "17";

const NEWEST_CLIENT: &str = "4.4.0";
const CLIENT_VERSIONS: [&str; 2] = ["4.3.1", NEWEST_CLIENT];
const TOOLS: &str = "tools-4.3.1";
const TOOLS_SOURCE: &str = "tests/clients/java/tools";
const VERSIONS_DRIVER: &str = "tests/clients/versions/java";
const STREAMS_DRIVER: &str = "tests/clients/versions/streams";

/// Maven's options for jars that join Kafka's class path, which has their dependencies.
pub const ONLY_LISTED: &[&str] = &["-DexcludeTransitive=true"];

/// Kafka's broker and its console tools.
pub fn tools() -> Done {
    jars(TOOLS, TOOLS_SOURCE, &[])
}

pub fn tools_folder() -> PathBuf {
    folder(TOOLS)
}

pub fn client(version: &str) -> Done {
    let option = format!("-Dkafka.version={version}");
    jars(&format!("clients-{version}"), "tests/clients/java", &[&option])
}

pub fn clients_and_tools() -> Done {
    for version in CLIENT_VERSIONS {
        client(version)?;
    }
    tools()?;
    archive_classes(&tools_folder())?;
    let mut sources = java_files(&shell::root().join("tests/clients/java/src"))?;
    sources.push(shell::root().join("tests/cluster/Load.java"));
    sources.push(shell::root().join("tests/kubernetes/Writer.java"));
    sources.push(shell::root().join("tests/mirror/Mover.java"));
    compile(
        "java",
        JAVA,
        &sources,
        &folder("clients-4.4.0"),
        &folder("classes"),
    )
}

/// The application of a suite in `tests/clients`, whose folder has its sources and a pom.xml that names its library.
pub fn application(name: &str) -> Done {
    let source = format!("tests/clients/{name}");
    jars(name, &source, &[])?;
    let sources = java_files(&shell::root().join(source))?;
    compile(
        name,
        JAVA,
        &sources,
        &folder(name),
        &folder(&format!("classes-{name}")),
    )
}

/// The program of the suite `clients/versions`. It is compiled against the newest client, and runs with all.
pub fn versions_driver() -> Done {
    client(NEWEST_CLIENT)?;
    let sources = java_files(&shell::root().join(VERSIONS_DRIVER))?;
    let jars = folder(&format!("clients-{NEWEST_CLIENT}"));
    compile("versions", OLD_JAVA, &sources, &jars, &folder("classes-versions"))
}

/// A release of Kafka Streams, and the program of the suite `clients/versions` for it.
pub fn streams_with_driver(version: &str) -> Done {
    let name = format!("streams-{version}");
    jars(&name, STREAMS_DRIVER, &[&format!("-Dkafka.version={version}")])?;
    let mut sources = java_files(&shell::root().join(VERSIONS_DRIVER))?;
    sources.extend(java_files(&shell::root().join(STREAMS_DRIVER))?);
    compile(
        &name,
        OLD_JAVA,
        &sources,
        &folder(&name),
        &folder(&format!("classes-{name}")),
    )
}

/// Copies the dependencies of the pom.xml in `source` to `.cache/java/NAME`.
pub fn jars(name: &str, source: &str, options: &[&str]) -> Done {
    let (pom, jars) = (shell::root().join(source).join("pom.xml"), folder(name));
    once(&format!("java-{name}"), std::slice::from_ref(&pom), &jars, || {
        let _ = fs::remove_dir_all(&jars); // or the former versions stay in the class path
        let mut mvn = shell::program("mvn");
        if std::env::var_os("MAVEN_OPTS").is_none() {
            mvn.env("MAVEN_OPTS", "-XX:TieredStopAtLevel=1"); // the optimising compiler would take most of the CPU time
        }
        mvn.args(["-q", "-B", "-f"]).arg(&pom).args(options);
        mvn.arg("dependency:copy-dependencies");
        shell::run(mvn.arg(format!("-DoutputDirectory={}", jars.display())))
    })
}

fn folder(name: &str) -> PathBuf {
    shell::cache().join("java").join(name)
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

fn compile(name: &str, release: &str, sources: &[PathBuf], jars: &Path, classes: &Path) -> Done {
    once(&format!("{name}-classes"), sources, classes, || {
        let mut javac = shell::program("javac");
        javac
            .args(["--release", release, "-Xlint:all", "-Werror", "-d"])
            .arg(classes);
        javac.arg("-cp").arg(jars.join("*")).args(sources);
        shell::run(&mut javac)
    })
}

/// Records the classes that one of Kafka's tools loads (class data sharing). The suites start these tools hundreds of times, and a JVM
/// that maps the archive needs about a second less of the processor.
fn archive_classes(jars: &Path) -> Done {
    let archive = folder(&format!("{TOOLS}.jsa"));
    let properties = jars.with_file_name("timeouts.properties");
    let pom = shell::root().join(TOOLS_SOURCE).join("pom.xml");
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
