//! `spec.resourceRequests`: replicas and resources of workloads that the user sets over those of the templates.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::release::Rendered;
use crate::values::merge;

/// What a user wants of one workload.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceRequest {
    /// Kind of the workload.
    pub kind: String,
    /// Its name, as rendered.
    pub name: String,
    /// Its replicas.
    pub replicas: Option<i32>,
    /// Names of containers with their `resources`, merged resource by resource.
    pub containers: Vec<(String, Value)>,
}

/// Lays the requests over rendered objects. Gives a warning for each workload or container that is not there: another
/// version of the package may have it.
pub fn overlay(requests: &[ResourceRequest], rendered: &mut [Rendered]) -> Vec<String> {
    let mut warnings = Vec::new();
    for ResourceRequest { kind, name, replicas, containers } in requests {
        let (api_version, pod) = match kind.as_str() {
            "Pod" => ("v1", "/spec"),
            "CronJob" => ("batch/v1", "/spec/jobTemplate/spec/template/spec"),
            "Job" => ("batch/v1", "/spec/template/spec"),
            _ => ("apps/v1", "/spec/template/spec"),
        };
        let is_it =
            |it: &Value| it["apiVersion"] == api_version && it["kind"] == *kind && it["metadata"]["name"] == *name;
        let Some(object) = rendered.iter_mut().map(|it| &mut it.object).find(|it| is_it(it)) else {
            warnings.push(format!("spec.resourceRequests: the package renders no {kind} '{name}'"));
            continue;
        };
        if let Some(replicas) = replicas {
            merge(object, &json!({"spec": {"replicas": replicas}}));
        }
        for (wanted, resources) in containers.iter().filter(|(_, resources)| !resources.is_null()) {
            match object.pointer_mut(pod).and_then(|pod| container(pod, wanted)) {
                Some(container) => merge(container, &json!({"resources": resources})),
                None => warnings.push(format!("spec.resourceRequests: {kind} '{name}' has no container '{wanted}'")),
            }
        }
    }
    warnings
}

fn container<'a>(pod: &'a mut Value, name: &str) -> Option<&'a mut Value> {
    let lists =
        pod.as_object_mut()?.iter_mut().filter(|(key, _)| matches!(key.as_str(), "containers" | "initContainers"));
    lists.filter_map(|(_, list)| list.as_array_mut()).flatten().find(|container| container["name"] == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_are_merged_resource_by_resource_and_what_is_not_there_is_told() {
        let web = |replicas: i32, cpu: &str| {
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {
                "replicas": replicas,
                "template": {"spec": {"containers": [{"name": "app", "resources": {"limits": {"cpu": cpu, "memory": "1Gi"}}}]}},
            }})
        };
        let request = |kind: &str| ResourceRequest {
            kind: kind.into(),
            name: "web".into(),
            replicas: Some(0),
            containers: ["app", "proxy"].map(|name| (name.into(), json!({"limits": {"cpu": "2"}}))).into(),
        };
        let mut rendered = [Rendered { object: web(3, "1"), source: String::new() }];
        assert_eq!(
            overlay(&[request("Deployment"), request("StatefulSet")], &mut rendered),
            [
                "spec.resourceRequests: Deployment 'web' has no container 'proxy'",
                "spec.resourceRequests: the package renders no StatefulSet 'web'"
            ]
        );
        assert_eq!(rendered[0].object, web(0, "2"));
    }
}
