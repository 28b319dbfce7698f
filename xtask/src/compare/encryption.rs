//! A second listener with TLS, the same for both brokers, and the properties of its clients.

use crate::ports::free_port;
use crate::shell::{self, Done};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

pub struct TlsListener {
    port: u16,
    /// Private key and certificates.
    keystore: PathBuf,
    /// For `--command-config`.
    client: PathBuf,
}

impl TlsListener {
    /// Makes a certificate of the kind that costs a broker least, signed by an authority of its own.
    pub fn make(folder: &Path) -> Done<TlsListener> {
        let write = |name: &str, text: &str| -> Done<PathBuf> {
            let path = folder.join(name);
            fs::write(&path, text).map_err(|why| format!("{}: {why}", path.display()))?;
            Ok(path)
        };
        write(
            "names",
            "basicConstraints=CA:FALSE\nsubjectAltName=IP:127.0.0.1\n",
        )?;
        let key = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes";
        for line in [
            format!("req -x509 {key} -keyout ca.key -subj /CN=ca -out ca.pem"),
            format!("req -new {key} -keyout broker.key -subj /CN=broker -out broker.csr"),
            "x509 -req -in broker.csr -CA ca.pem -CAkey ca.key -CAcreateserial -extfile names -out broker.crt".into(),
        ] {
            let mut openssl = shell::program("openssl");
            shell::output(openssl.current_dir(folder).args(line.split_whitespace()))?;
        }
        let both = shell::read(&folder.join("broker.key"))? + &shell::read(&folder.join("broker.crt"))?;
        let trust = folder.join("ca.pem");
        let client = format!(
            "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location={}\n",
            trust.display()
        );
        Ok(TlsListener {
            port: free_port()?,
            keystore: write("broker.pem", &both)?,
            client: write("client.properties", &client)?,
        })
    }

    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Lets a command of ringlog connect to this listener.
    pub fn add_to(&self, command: &mut Command) {
        command.args(["--bootstrap", &self.address(), "--command-config"]);
        command.arg(&self.client);
    }

    /// The value of `listeners`. `others` stay open.
    pub fn beside(&self, others: &str) -> String {
        format!("{others},SSL://{}", self.address())
    }

    /// Both brokers know these properties.
    pub fn properties(&self) -> [String; 2] {
        [
            "ssl.keystore.type=PEM".to_owned(),
            format!("ssl.keystore.location={}", self.keystore.display()),
        ]
    }
}
