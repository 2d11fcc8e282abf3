//! A real registry on loopback, with TLS and a password.

use std::path::PathBuf;
use std::process::Stdio;

use barbless_package::package::PackageSource;
use serde_json::{Value, json};

use crate::support::{async_barbless_command, eventually, skip_without};

/// Passwords of the user `test`, with their bcrypt hashes.
const PASSWORDS: [(&str, &str); 2] = [
    ("first-secret", "$2b$04$QGrStt19UogJgbB59rOs6OE5nBLzahCrfRSVpKOi4lz6047AplN.."),
    ("second-secret", "$2b$04$gn/5LNbfiHubOhbzdoSlWe6D5Kj7AuzNSSzjj55xHY9KYiUr1doIe"),
];

pub(super) struct Registry {
    pub(super) host: String,
    pub(super) process: tokio::process::Child,
    folder: tempfile::TempDir,
}

impl Registry {
    /// Nothing where `docker-registry` is not installed, except in CI.
    pub(super) async fn start() -> Option<Self> {
        if skip_without("docker-registry") {
            return None;
        }
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        let identity = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).unwrap();
        let config = json!({
            "version": "0.1", "storage": {"filesystem": {"rootdirectory": at("storage")}},
            "http": {"addr": "127.0.0.1:0", "tls": {"certificate": at("ca.pem"), "key": at("key.pem")}},
            "auth": {"htpasswd": {"realm": "test", "path": at("htpasswd")}},
        });
        std::fs::write(at("ca.pem"), identity.cert.pem()).unwrap();
        std::fs::write(at("key.pem"), identity.signing_key.serialize_pem()).unwrap();
        std::fs::write(at("registry.yaml"), config.to_string()).unwrap();
        let mut command = tokio::process::Command::new("docker-registry");
        command
            .arg("serve")
            .arg(at("registry.yaml"))
            .stdout(Stdio::null())
            .stderr(std::fs::File::create(at("log")).unwrap());
        let process = command.kill_on_drop(true).spawn().unwrap();
        let host = eventually("the registry", async || {
            let log = std::fs::read_to_string(at("log")).unwrap();
            let host = log.split_once("listening on ").and_then(|(_, rest)| rest.split_once(','));
            host.map(|(host, _)| host.to_owned()).ok_or_else(|| log.clone())
        });
        let registry = Self { host: host.await, process, folder };
        registry.require_password(0);
        Some(registry)
    }

    pub(super) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// From now on only this one of the two passwords works; commands know it.
    pub(super) fn require_password(&self, which: usize) {
        let (password, hash) = PASSWORDS[which];
        std::fs::write(self.path("next"), format!("test:{hash}\n")).unwrap();
        std::fs::rename(self.path("next"), self.path("htpasswd")).unwrap();
        let config = json!({"auths": {&self.host: {"username": "test", "password": password}}});
        std::fs::write(self.path("config.json"), config.to_string()).unwrap();
    }

    /// `spec.registry` of a PackageRepository.
    pub(super) fn spec(&self) -> Value {
        let ca = std::fs::read_to_string(self.path("ca.pem")).unwrap();
        json!({"repo": format!("{}/packages", self.host), "ca": ca, "login": "test", "password": PASSWORDS[0].0})
    }

    /// Runs `barbless package` in the folder of the registry, for which `ROOT` stands. Gives its output or its error.
    pub(super) async fn command(&self, line: &str) -> Result<String, String> {
        let mut command = async_barbless_command();
        command.arg("package").args(line.replace("ROOT", &format!("{}/packages", self.host)).split_whitespace());
        command.current_dir(self.path("")).env("DOCKER_CONFIG", self.path("")).env("NO_PROXY", "127.0.0.1");
        let output = command.stdin(Stdio::null()).output().await.unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }

    /// Runs cosign in the folder of the registry, with a password for its keys. `None` where it is not installed.
    pub(super) async fn cosign(&self, line: &str) -> Option<()> {
        self.tool("cosign", line).await
    }

    /// Runs Helm in the folder of the registry. `None` where it is not installed.
    pub(super) async fn helm(&self, line: &str) -> Option<()> {
        self.tool("helm", line).await
    }

    /// Runs ORAS in the folder of the registry. `None` where it is not installed.
    pub(super) async fn oras(&self, line: &str) -> Option<()> {
        self.tool("oras", line).await
    }

    async fn tool(&self, name: &str, line: &str) -> Option<()> {
        if skip_without(name) {
            return None;
        }
        let mut command = tokio::process::Command::new(name);
        command.args(line.replace("ROOT", &format!("{}/packages", self.host)).split_whitespace());
        command.current_dir(self.path("")).env("DOCKER_CONFIG", self.path("")).env("NO_PROXY", "127.0.0.1");
        command.env("COSIGN_PASSWORD", "test").env("SSL_CERT_FILE", self.path("ca.pem"));
        let output = command.stdin(Stdio::null()).output().await.unwrap();
        assert!(output.status.success(), "{name} {line}: {}", String::from_utf8_lossy(&output.stderr));
        Some(())
    }

    /// Writes a package into the folder `source`, over the one before.
    pub(super) fn write(&self, source: &PackageSource) {
        for (path, bytes) in source.iter() {
            let path = self.path("source").join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, bytes).unwrap();
        }
    }

    pub(super) async fn push(&self, source: &PackageSource, flags: &str) {
        self.write(source);
        self.command(&format!("push source ROOT --ca-file ca.pem {flags}")).await.unwrap();
    }
}
