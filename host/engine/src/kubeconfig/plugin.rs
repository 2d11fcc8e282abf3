//! Runs the credential plugin of a kubeconfig (`exec`), and keeps its result until it expires or is rejected.
//!
//! See <https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins>.
//! The arguments, the environment and the output of a plugin may be secret. Errors name only the program, and no type here has
//! `Debug`.

use std::collections::BTreeMap;
use std::io::{ErrorKind, IsTerminal as _, Read as _};
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use axum::http::HeaderValue;
use jiff::Timestamp;
use kube::config::{ExecConfig, ExecInteractiveMode};
use serde::Deserialize;
use serde_json::json;

use super::invalid;
use super::tls::Identity;
use crate::report::Report;

/// More than any token or certificate chain needs.
const OUTPUT_BYTES_MAX: u64 = 1 << 20;

/// The plugins that clients of this process use, by configuration. All connections of a user share one login.
static PLUGINS: Mutex<BTreeMap<String, Weak<Plugin>>> = Mutex::new(BTreeMap::new());

pub(super) struct Plugin {
    config: ExecConfig,
    /// Held while the program runs.
    running: Mutex<()>,
    cache: Mutex<Cache>,
}

#[derive(Default)]
struct Cache {
    /// How often the program has run.
    runs: u64,
    /// The result of the last run, unless it was rejected.
    last: Option<Result<Arc<Credential>, Report>>,
}

/// A token, a client certificate, or both.
pub(super) struct Credential {
    pub(super) authorization: Option<HeaderValue>,
    pub(super) identity: Option<Identity>,
    expires: Option<Timestamp>,
}

impl Plugin {
    pub(super) fn of(config: &ExecConfig) -> Arc<Self> {
        // Variables are hash maps, whose order differs between two equal ones.
        let variables = Vec::from_iter(config.env.iter().flatten().map(|it| [it.get("name"), it.get("value")]));
        let key = json!([config.command, config.args, variables, config.api_version, config.cluster]).to_string();
        let mut plugins = lock(&PLUGINS);
        plugins.retain(|_, plugin| plugin.strong_count() > 0);
        if let Some(plugin) = plugins.get(&key).and_then(Weak::upgrade) {
            return plugin;
        }
        let plugin = Arc::new(Self { config: config.clone(), running: Mutex::default(), cache: Mutex::default() });
        plugins.insert(key, Arc::downgrade(&plugin));
        plugin
    }

    /// The current credential. Runs the program on another thread if there is none.
    pub(super) async fn credential(self: &Arc<Self>) -> Result<Arc<Credential>, Report> {
        let runs = match self.cached() {
            Ok(credential) => return Ok(credential),
            Err(runs) => runs,
        };
        let plugin = Arc::clone(self);
        let result = tokio::task::spawn_blocking(move || plugin.refresh(runs)).await;
        result.unwrap_or_else(|_| Err(self.error("was interrupted")))
    }

    /// The current credential. Runs the program on this thread if there is none.
    pub(super) fn credential_blocking(&self) -> Result<Arc<Credential>, Report> {
        self.cached().or_else(|runs| self.refresh(runs))
    }

    /// Discards a credential after a 401, unless it has been replaced already.
    pub(super) fn reject(&self, credential: &Arc<Credential>) {
        lock(&self.cache).last.take_if(|last| last.as_ref().is_ok_and(|it| Arc::ptr_eq(it, credential)));
    }

    /// A credential that has not expired, or else the number of runs so far. There is no margin before the expiry, because a
    /// plugin with a cache returns the same token until then, and a request that arrives too late is repeated.
    fn cached(&self) -> Result<Arc<Credential>, u64> {
        let cache = lock(&self.cache);
        match &cache.last {
            Some(Ok(credential)) if credential.expires.is_none_or(|it| Timestamp::now() < it) => {
                Ok(Arc::clone(credential))
            }
            _ => Err(cache.runs),
        }
    }

    /// Requests that waited for a run share its result, even an error: each further run may ask the user to log in.
    fn refresh(&self, runs_seen: u64) -> Result<Arc<Credential>, Report> {
        let _running = lock(&self.running);
        let cache = lock(&self.cache);
        if let Some(last) = cache.last.as_ref().filter(|_| cache.runs > runs_seen) {
            return last.clone();
        }
        drop(cache);
        let result = self.run().and_then(|output| self.parse(&output)).map(Arc::new);
        let mut cache = lock(&self.cache);
        cache.runs += 1;
        cache.last = Some(result.clone());
        result
    }

    /// Returns the standard output. Standard error goes to the user, because it has prompts and the reason for a failure.
    fn run(&self) -> Result<Vec<u8>, Report> {
        let config = &self.config;
        let program = config.command.as_ref().ok_or_else(|| {
            invalid("the credential plugin has no command").hint("set exec.command for the user in the kubeconfig")
        })?;
        let is_interactive = self.is_interactive(std::io::stdin().is_terminal())?;
        let mut request = json!({
            "kind": "ExecCredential", "apiVersion": config.api_version, "spec": {"interactive": is_interactive},
        });
        if let Some(cluster) = &config.cluster {
            request["spec"]["cluster"] = json!(cluster);
        }

        let mut command = Command::new(program);
        command.args(config.args.iter().flatten());
        for variable in config.env.iter().flatten() {
            if let Some(name) = variable.get("name") {
                command.env(name, variable.get("value").map_or("", String::as_str));
            }
        }
        command.env("KUBERNETES_EXEC_INFO", request.to_string());
        command.stdin(if is_interactive { Stdio::inherit() } else { Stdio::null() }).stdout(Stdio::piped());
        let mut child = command.spawn().map_err(|error| match error.kind() {
            ErrorKind::NotFound => {
                let hint = config.install_hint.as_deref().map(str::trim);
                self.error("was not found")
                    .hint(hint.unwrap_or("install it, or correct exec.command in the kubeconfig"))
            }
            _ => self.error(&format!("cannot be started: {error}")).hint("check exec.command in the kubeconfig"),
        })?;

        let mut output = Vec::new();
        let read = child.stdout.take().map(|stdout| stdout.take(OUTPUT_BYTES_MAX).read_to_end(&mut output));
        let status = child.wait();
        match read.transpose().and(status) {
            Ok(status) if status.success() => Ok(output),
            Ok(status) => {
                Err(self.error(&format!("failed ({status})")).hint("log in again; the plugin's own messages say why"))
            }
            Err(error) => Err(self.error(&format!("cannot be read: {error}"))),
        }
    }

    fn is_interactive(&self, has_terminal: bool) -> Result<bool, Report> {
        match self.config.interactive_mode {
            Some(ExecInteractiveMode::Never) => Ok(false),
            Some(ExecInteractiveMode::Always) if !has_terminal => Err(self
                .error("needs a terminal, and standard input is not one")
                .hint("run the command in a terminal, or set exec.interactiveMode to IfAvailable in the kubeconfig")),
            Some(ExecInteractiveMode::Always | ExecInteractiveMode::IfAvailable) | None => Ok(has_terminal),
        }
    }

    fn parse(&self, output: &[u8]) -> Result<Credential, Report> {
        let bad = |what: &str| self.error(what).hint("check the user's exec section in the kubeconfig");
        let response = barbless_yaml::from_str::<ExecCredential>(&String::from_utf8_lossy(output), Default::default());
        let status = response.map_err(|_| bad("did not print an ExecCredential with a status"))?.status;
        let present = |field: Option<String>| field.filter(|it| !it.is_empty());

        let authorization = present(status.token).map(|token| HeaderValue::try_from(format!("Bearer {token}")));
        let mut authorization =
            authorization.transpose().map_err(|_| bad("returned a token with a control character"))?;
        if let Some(header) = &mut authorization {
            header.set_sensitive(true);
        }
        let identity = match (present(status.client_certificate_data), present(status.client_key_data)) {
            (Some(certificate), Some(key)) => Some(Identity { certificate: certificate.into(), key: key.into() }),
            (None, None) if authorization.is_some() => None,
            _ => return Err(bad("returned neither a token nor a certificate with its key")),
        };
        let expires = present(status.expiration_timestamp).map(|it| it.parse::<Timestamp>());
        let expires = expires.transpose().map_err(|_| bad("returned an invalid expirationTimestamp"))?;
        Ok(Credential { authorization, identity, expires })
    }

    fn error(&self, what: &str) -> Report {
        invalid(format!("the credential plugin {} {what}", self.config.command.as_deref().unwrap_or_default()))
    }
}

#[derive(Deserialize)]
struct ExecCredential {
    status: ExecCredentialStatus,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ExecCredentialStatus {
    token: Option<String>,
    client_certificate_data: Option<String>,
    client_key_data: Option<String>,
    expiration_timestamp: Option<String>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;

    fn plugin(config: Value) -> Arc<Plugin> {
        Plugin::of(&serde_json::from_value(config).unwrap())
    }

    #[test]
    fn an_error_names_the_program_and_nothing_that_it_was_given_or_printed() {
        for (script, expected) in [
            ("echo canary; exit 3", "failed (exit status: 3)"),
            ("echo 'canary: ['", "did not print an ExecCredential"),
            (r#"echo '{"status": "canary"}'"#, "did not print an ExecCredential"),
            (r#"echo '{"status": {"token": ""}}'"#, "neither a token nor a certificate"),
            (r#"echo '{"status": {"clientKeyData": "canary"}}'"#, "neither a token nor a certificate"),
            (r#"printf %s '{"status": {"token": "canary\n"}}'"#, "a token with a control character"),
            (r#"echo '{"status": {"token": "a", "expirationTimestamp": "canary"}}'"#, "invalid expirationTimestamp"),
        ] {
            let variables = json!([{"name": "KEY", "value": "canary"}]);
            let plugin = plugin(json!({"command": "/bin/sh", "args": ["-c", script, "canary"], "env": variables}));
            let report = plugin.credential_blocking().err().unwrap();
            assert!(report.message.starts_with("the credential plugin /bin/sh "), "{report:?}");
            assert!(report.message.contains(expected), "{report:?}");
            assert!(!format!("{report:?}").contains("canary"), "{report:?}");
        }
    }

    #[test]
    fn a_missing_program_gets_its_install_hint() {
        let plugin = plugin(json!({"command": "/absent/login", "installHint": "brew install login\n"}));
        let report = plugin.credential_blocking().err().unwrap();
        assert_eq!(report.message, "the credential plugin /absent/login was not found");
        assert_eq!(report.hint.as_deref(), Some("brew install login"));
    }

    #[test]
    fn a_plugin_is_interactive_only_with_a_terminal() {
        for (mode, with_terminal, without_terminal) in [
            (None, Some(true), Some(false)),
            (Some("IfAvailable"), Some(true), Some(false)),
            (Some("Never"), Some(false), Some(false)),
            (Some("Always"), Some(true), None),
        ] {
            let config = serde_json::from_value(json!({"command": "login", "interactiveMode": mode})).unwrap();
            let plugin = Plugin { config, running: Mutex::default(), cache: Mutex::default() };
            assert_eq!(plugin.is_interactive(true).ok(), with_terminal, "{mode:?}");
            assert_eq!(plugin.is_interactive(false).ok(), without_terminal, "{mode:?}");
        }
    }

    #[tokio::test]
    async fn a_credential_is_shared_until_it_expires_or_is_rejected() {
        let now = Timestamp::now();
        let config = |expires: Timestamp| {
            let output = json!({"status": {"token": "shared", "expirationTimestamp": expires.to_string()}});
            json!({"command": "/bin/sh", "args": ["-c", format!("echo '{output}'")]})
        };
        let last_minute = config(now + jiff::SignedDuration::from_secs(59));
        let login = plugin(last_minute.clone());
        let results = futures::future::join_all((0..5).map(|_| login.credential())).await;
        assert!(results.iter().all(Result::is_ok));
        let first = plugin(last_minute).credential().await.unwrap();
        assert_eq!(lock(&login.cache).runs, 1);

        for _ in 0..2 {
            login.reject(&first);
            login.credential().await.unwrap();
            assert_eq!(lock(&login.cache).runs, 2, "a second 401 for the old token does not discard the new one");
        }

        let expired = plugin(config(now));
        expired.credential().await.unwrap();
        expired.credential().await.unwrap();
        assert_eq!(lock(&expired.cache).runs, 2);
    }
}
