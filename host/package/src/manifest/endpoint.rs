//! `status.urls`: where users find an application, read from the objects that its package marks.

use serde_json::Value;

use crate::grant::matches_glob;
use crate::limits::{STATUS_URLS, URL_BYTES};

const GATEWAY_API: &str = "gateway.networking.k8s.io/";

/// Marks an object as a way to the application and describes it; the second is its older name. `false` is no mark.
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

/// The addresses of the marked Ingresses, HTTPRoutes and ServiceAccounts, at most `STATUS_URLS`.
pub fn endpoints<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Vec<Endpoint> {
    let (objects, mut found) = (Vec::from_iter(objects), Vec::new());
    for &object in &objects {
        let description = match MARKS.iter().find_map(|mark| object["metadata"]["annotations"][mark].as_str()) {
            None | Some("false") => continue,
            Some("true") => "",
            Some(text) => &text[..text.floor_char_boundary(URL_BYTES)],
        };
        let mut add = |is_secure: bool, host: &str, path: &str| {
            if found.len() < STATUS_URLS && !host.is_empty() {
                let url = format!("{}://{host}{path}", if is_secure { "https" } else { "http" });
                let endpoint = Endpoint { url, description: description.to_owned() };
                if endpoint.url.len() <= URL_BYTES && !found.contains(&endpoint) {
                    found.push(endpoint);
                }
            }
        };
        if is(object, "networking.k8s.io/v1", "Ingress") {
            of_ingress(&object["spec"], &mut add);
        } else if is(object, GATEWAY_API, "HTTPRoute") {
            of_route(&object["spec"], &objects, &mut add);
        } else if is(object, "v1", "ServiceAccount") {
            add(true, "kubernetes.default.svc", "/");
        }
    }
    found
}

fn is(object: &Value, api_version_prefix: &str, kind: &str) -> bool {
    object["kind"] == kind && object["apiVersion"].as_str().is_some_and(|it| it.starts_with(api_version_prefix))
}

fn of_ingress(spec: &Value, add: &mut impl FnMut(bool, &str, &str)) {
    for rule in items(&spec["rules"]).iter().take(STATUS_URLS) {
        let host = rule["host"].as_str().unwrap_or_default();
        let is_secure = items(&spec["tls"]).iter().flat_map(|tls| items(&tls["hosts"])).any(|it| it == host);
        let paths = items(&rule["http"]["paths"]);
        for path in paths.iter().map(|it| it["path"].as_str().unwrap_or("/")).chain(paths.is_empty().then_some("/")) {
            add(is_secure, host, path);
        }
    }
}

/// Only the listeners of the package's own ListenerSets are known. A route of any other parent counts as HTTP.
fn of_route(spec: &Value, objects: &[&Value], add: &mut impl FnMut(bool, &str, &str)) {
    let mut listeners: Vec<&Value> = Vec::new();
    for parent in items(&spec["parentRefs"]).iter().take(STATUS_URLS).filter(|it| it["kind"] == "ListenerSet") {
        let set =
            objects.iter().find(|it| is(it, GATEWAY_API, "ListenerSet") && it["metadata"]["name"] == parent["name"]);
        let selects = |field: &str, value: &Value| parent[field].is_null() || parent[field] == *value;
        let all = set.into_iter().flat_map(|set| items(&set["spec"]["listeners"])).take(STATUS_URLS);
        listeners.extend(all.filter(|it| selects("sectionName", &it["name"]) && selects("port", &it["port"])));
    }
    let hosts = match items(&spec["hostnames"]) {
        [] => Vec::from_iter(listeners.iter().filter_map(|it| it["hostname"].as_str())),
        own => own.iter().filter_map(Value::as_str).collect(),
    };
    let rules = items(&spec["rules"]);
    let mut paths = Vec::from_iter(rules.is_empty().then_some("/"));
    for matches in rules.iter().map(|rule| items(&rule["matches"])) {
        let literal = matches.iter().map(|it| &it["path"]).filter(|path| path["type"] != "RegularExpression");
        paths
            .extend(literal.map(|path| path["value"].as_str().unwrap_or("/")).chain(matches.is_empty().then_some("/")));
    }
    for host in hosts.into_iter().take(STATUS_URLS) {
        let serves = |listener: &Value| listener["hostname"].as_str().is_none_or(|it| matches_glob(it, host));
        let is_secure = listeners.iter().any(|it| it["protocol"] == "HTTPS" && serves(it));
        for path in paths.iter().take(STATUS_URLS) {
            add(is_secure, host, path);
        }
    }
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn routes_take_scheme_and_hosts_from_their_listeners_and_accounts_give_the_api_server() {
        let object = |api_version: &str, kind: &str, spec: Value| {
            let metadata = json!({"name": "web", "annotations": {MARKS[0]: "true"}});
            json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec})
        };
        let gateway = "gateway.networking.k8s.io/v1";
        let listeners = json!([
            {"name": "tls", "protocol": "HTTPS", "hostname": "*.example"}, {"name": "plain", "protocol": "HTTP", "hostname": "c"},
        ]);
        let matches = json!([{"path": {"value": "/x"}}, {"path": {"type": "RegularExpression", "value": "/.*"}}]);
        let parent = |section: &str| json!([{"kind": "ListenerSet", "name": "web", "sectionName": section}]);
        let named =
            json!({"parentRefs": parent("tls"), "hostnames": ["a.example", "b"], "rules": [{"matches": matches}]});
        let objects = [
            object(gateway, "HTTPRoute", named),
            object(gateway, "HTTPRoute", json!({"parentRefs": parent("plain"), "rules": [{}]})),
            object(gateway, "ListenerSet", json!({"listeners": listeners})),
            object("v1", "ServiceAccount", Value::Null),
        ];
        let urls = Vec::from_iter(endpoints(&objects).into_iter().map(|it| it.url));
        assert_eq!(urls, ["https://a.example/x", "http://b/x", "http://c/", "https://kubernetes.default.svc/"]);
    }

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
