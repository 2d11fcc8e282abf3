//! `status.urls`: where users find an application, read off the Ingresses that its package marks.

use serde_json::Value;

use crate::limits::{STATUS_URLS, URL_BYTES};

/// Marks an Ingress as a way to the application and describes it; the second is its older name. `false` is no mark.
const MARKS: [&str; 2] =
    ["packages.deckhouse.io/application-endpoint-description", "packages.deckhouse.io/is-application-endpoint"];

/// An address of an application.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// The address.
    pub url: String,
    /// What is there; may be empty.
    pub description: String,
}

/// One address for each host and path of each marked Ingress, at most [`STATUS_URLS`].
pub fn endpoints<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Vec<Endpoint> {
    let mut found = Vec::new();
    for ingress in
        objects.into_iter().filter(|it| it["kind"] == "Ingress" && it["apiVersion"] == "networking.k8s.io/v1")
    {
        let description = match MARKS.iter().find_map(|mark| ingress["metadata"]["annotations"][mark].as_str()) {
            None | Some("false") => continue,
            Some("true") => "",
            Some(text) => &text[..text.floor_char_boundary(URL_BYTES)],
        };
        for rule in items(&ingress["spec"]["rules"]).iter().take(STATUS_URLS) {
            let Some(host) = rule["host"].as_str().filter(|host| !host.is_empty()) else { continue };
            let secured =
                items(&ingress["spec"]["tls"]).iter().flat_map(|tls| items(&tls["hosts"])).any(|it| it == host);
            let scheme = if secured { "https" } else { "http" };
            let paths = items(&rule["http"]["paths"]);
            for path in paths.iter().map(|it| it["path"].as_str().unwrap_or("/")).chain(paths.is_empty().then_some("/"))
            {
                let endpoint =
                    Endpoint { url: format!("{scheme}://{host}{path}"), description: description.to_owned() };
                if found.len() < STATUS_URLS && endpoint.url.len() <= URL_BYTES && !found.contains(&endpoint) {
                    found.push(endpoint);
                }
            }
        }
    }
    found
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn marked_ingresses_give_an_address_for_each_host_and_path() {
        let urls = |annotations: Value| {
            let ingress = json!({
                "apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"annotations": annotations},
                "spec": {"tls": [{"hosts": ["a"]}], "rules": [
                    {"host": "a", "http": {"paths": [{"path": "/x"}, {"path": "/y"}, {"path": "/x"}]}}, {"host": "b"}, {},
                ]},
            });
            endpoints([&ingress]).into_iter().map(|it| format!("{} {}", it.url, it.description)).collect::<Vec<_>>()
        };
        assert_eq!(urls(json!({MARKS[0]: "Shop"})), ["https://a/x Shop", "https://a/y Shop", "http://b/ Shop"]);
        assert_eq!(urls(json!({MARKS[1]: "true"}))[0], "https://a/x ");
        assert!(urls(json!({MARKS[0]: "false"})).is_empty() && urls(Value::Null).is_empty());
    }
}
