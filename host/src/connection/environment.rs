//! The variables that select a cluster, a user and a namespace: Helm's (`helm env` lists them) and `BARBLESS_NAMESPACE`.
//!
//! An empty variable is unset. A value that cannot be followed is an error, even where Helm ignores it.

use std::collections::BTreeMap;
use std::ffi::OsString;

use barbless_engine::report::Report;
use barbless_engine::setup::{ConfigOverrides, Override};
use barbless_package::identity::dns_label;
use barbless_package::reason::Code;

use crate::cli::parse_bool;

const NAMESPACE: &str = "BARBLESS_NAMESPACE";
const HELM_NAMESPACE: &str = "HELM_NAMESPACE";
const DRIVER: &str = "HELM_DRIVER";
const CONTEXT: &str = "HELM_KUBECONTEXT";
const SERVER: &str = "HELM_KUBEAPISERVER";
const TOKEN: &str = "HELM_KUBETOKEN";
const AS_USER: &str = "HELM_KUBEASUSER";
const AS_GROUPS: &str = "HELM_KUBEASGROUPS";
const CA_FILE: &str = "HELM_KUBECAFILE";
const INSECURE: &str = "HELM_KUBEINSECURE_SKIP_TLS_VERIFY";
const TLS_SERVER_NAME: &str = "HELM_KUBETLS_SERVER_NAME";

/// The variables of a process.
pub(super) struct Environment(BTreeMap<OsString, OsString>);

impl Environment {
    pub(super) fn of_process() -> Self {
        Self(std::env::vars_os().collect())
    }

    pub(super) fn namespace(&self) -> Result<Option<String>, Report> {
        let ours = self.get(NAMESPACE)?;
        let helms = self.get(HELM_NAMESPACE)?;
        if let (Some(ours), Some(helms)) = (&ours, &helms)
            && ours.value != helms.value
        {
            let message = format!("{NAMESPACE} is {:?}, but {HELM_NAMESPACE} is {:?}", ours.value, helms.value);
            return Err(invalid(message).hint("unset one of them"));
        }
        let Some(Override { value, source }) = ours.or(helms) else { return Ok(None) };
        dns_label("namespace", &value)
            .map_err(|error| invalid(format!("{source}: {error}")).hint("correct or unset it"))?;
        Ok(Some(value))
    }

    /// With another driver, Helm's releases are where Barbless does not look, and each would install over the other's.
    pub(super) fn check_storage_driver(&self) -> Result<(), Report> {
        match self.get(DRIVER)?.as_ref().map(|it| it.value.as_str()) {
            None | Some("secret" | "secrets") => Ok(()),
            Some(driver) => {
                Err(invalid(format!("{DRIVER} is {driver:?}, but Barbless stores releases only in Secrets"))
                    .hint("unset it; Barbless does not see the releases of another driver"))
            }
        }
    }

    pub(super) fn overrides(&self) -> Result<ConfigOverrides, Report> {
        let groups = self.get(AS_GROUPS)?.map(|it| it.value).unwrap_or_default();
        let groups = groups.split(',').map(str::trim).filter(|it| !it.is_empty());
        let overrides = ConfigOverrides {
            context: self.get(CONTEXT)?,
            server: self.get(SERVER)?,
            token: self.get(TOKEN)?,
            ca_file: self.get(CA_FILE)?,
            insecure_skip_tls_verify: self.is_insecure()?,
            tls_server_name: self.get(TLS_SERVER_NAME)?,
            impersonate: self.get(AS_USER)?,
            impersonate_groups: groups.map(|it| Override::new(it, AS_GROUPS)).collect(),
        };
        if overrides.insecure_skip_tls_verify && overrides.ca_file.is_some() {
            return Err(invalid(format!("{CA_FILE} cannot be used with {INSECURE}")).hint("unset one of them"));
        }
        Ok(overrides)
    }

    /// Whether a `HELM_KUBE*` variable is set. Helm gives its plugins `HELM_KUBEINSECURE_SKIP_TLS_VERIFY=false`, which does not
    /// count.
    pub(super) fn names_cluster(&self) -> bool {
        let names = [CONTEXT, SERVER, TOKEN, AS_USER, AS_GROUPS, CA_FILE, TLS_SERVER_NAME];
        names.into_iter().any(|name| !matches!(self.get(name), Ok(None))) || self.is_insecure() != Ok(false)
    }

    fn is_insecure(&self) -> Result<bool, Report> {
        let Some(Override { value, .. }) = self.get(INSECURE)? else { return Ok(false) };
        parse_bool(&value).ok_or_else(|| invalid(format!("{INSECURE} is {value:?}")).hint("set it to true or false"))
    }

    fn get(&self, name: &'static str) -> Result<Option<Override>, Report> {
        let Some(value) = self.0.get(&OsString::from(name)).filter(|it| !it.is_empty()) else { return Ok(None) };
        let value =
            value.to_str().ok_or_else(|| invalid(format!("{name} is not UTF-8")).hint("correct or unset it"))?;
        Ok(Some(Override::new(value, name)))
    }
}

fn invalid(message: String) -> Report {
    Report::new(Code::BadArguments.as_str(), message)
}

#[cfg(test)]
mod tests {
    use std::os::unix::ffi::OsStringExt as _;

    use super::*;

    fn environment(variables: &[(&str, &str)]) -> Environment {
        Environment(variables.iter().map(|&(name, value)| (name.into(), value.into())).collect())
    }

    #[test]
    fn the_namespace_comes_from_either_variable() {
        for (ours, helms, expected) in
            [("", "", None), ("a", "", Some("a")), ("", "b", Some("b")), ("a", "a", Some("a"))]
        {
            let namespace = environment(&[(NAMESPACE, ours), (HELM_NAMESPACE, helms)]).namespace().unwrap();
            assert_eq!(namespace.as_deref(), expected, "{ours:?} {helms:?}");
        }
    }

    #[test]
    fn a_value_that_cannot_be_followed_is_an_error_that_names_its_variable() {
        let cases: [&[(&str, &str)]; 7] = [
            &[(NAMESPACE, "a"), (HELM_NAMESPACE, "b")],
            &[(NAMESPACE, "Shop")],
            &[(HELM_NAMESPACE, "a/b")],
            &[(DRIVER, "configmap")],
            &[(DRIVER, "Secret")],
            &[(INSECURE, "yes")],
            &[(INSECURE, "true"), (CA_FILE, "ca.crt")],
        ];
        for variables in cases {
            let environment = environment(variables);
            let result = environment.check_storage_driver().and(environment.namespace()).and(environment.overrides());
            let message = result.err().unwrap().message;
            assert!(variables.iter().all(|(name, _)| message.contains(name)), "{message}");
        }

        let binary = Environment([(TOKEN.into(), OsString::from_vec(b"canary\xff".to_vec()))].into());
        assert_eq!(binary.overrides().err().unwrap().message, "HELM_KUBETOKEN is not UTF-8");
    }

    #[test]
    fn groups_are_separated_by_commas() {
        let overrides = environment(&[(AS_GROUPS, "a, b c,")]).overrides().unwrap();
        assert_eq!(Vec::from_iter(overrides.impersonate_groups.iter().map(|it| it.value.as_str())), ["a", "b c"]);
    }

    #[test]
    fn the_defaults_of_helm_env_name_no_cluster() {
        let defaults =
            environment(&[(CONTEXT, ""), (INSECURE, "false"), (HELM_NAMESPACE, "default"), (DRIVER, "secret")]);
        assert!(!defaults.names_cluster());
        assert_eq!(defaults.check_storage_driver(), Ok(()));
        for name in [CONTEXT, SERVER, TOKEN, AS_USER, AS_GROUPS, CA_FILE, INSECURE, TLS_SERVER_NAME] {
            assert!(environment(&[(name, "1")]).names_cluster(), "{name}");
        }
    }
}
