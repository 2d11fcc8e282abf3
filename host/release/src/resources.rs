//! `spec.resourceRequests`: replicas and resources of workloads that the user sets over those of the templates.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::release::Rendered;
use barbless_package::failure::Failure;
use barbless_package::json::merge;
use barbless_package::reason::Code;

const SCALE_DISABLED: &str = "packages.deckhouse.io/scale-disabled";
const SCALE_DOWN_DISABLED: &str = "packages.deckhouse.io/scale-down-disabled";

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

/// Lays the requests over rendered objects.
///
/// # Errors
/// `ResourceRequestMatchesNothing`, if a workload or a container is not there.
pub fn overlay(requests: &[ResourceRequest], rendered: &mut [Rendered]) -> Result<(), Failure> {
    let unmatched = |what: String| {
        let failure = Code::ResourceRequestMatchesNothing.failure(format!("spec.resourceRequests: {what}"));
        failure.hint("correct the kind and the names in that request, or remove it")
    };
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
            return Err(unmatched(format!("the package renders no {kind} '{name}'")));
        };
        if let Some(replicas) = replicas {
            merge(object, &json!({"spec": {"replicas": replicas}}));
        }
        for (wanted, resources) in containers.iter().filter(|(_, resources)| !resources.is_null()) {
            match object.pointer_mut(pod).and_then(|pod| container(pod, wanted)) {
                Some(container) => merge(container, &json!({"resources": resources})),
                None => return Err(unmatched(format!("{kind} '{name}' has no container '{wanted}'"))),
            }
        }
    }
    Ok(())
}

/// Checks the requested replicas against the annotations of the rendered workloads and their autoscalers.
///
/// # Errors
/// `ScalingForbidden`.
pub fn check_scaling(requests: &[ResourceRequest], rendered: &[Rendered]) -> Result<(), Failure> {
    for ResourceRequest { kind, name, replicas, .. } in requests {
        let Some(wanted) = replicas.map(i64::from) else { continue };
        for Rendered { object, source } in rendered {
            let (spec, metadata) = (&object["spec"], &object["metadata"]);
            let (count, target) = (|field: &str| spec[field].as_i64().unwrap_or(1), &spec["scaleTargetRef"]);
            let (least, most) = if object["kind"] == *kind && metadata["name"] == *name {
                (count("replicas"), count("replicas"))
            } else if object["kind"] == "HorizontalPodAutoscaler" && target["kind"] == *kind && target["name"] == *name
            {
                (count("minReplicas"), count("maxReplicas"))
            } else {
                continue;
            };
            let has = |annotation: &str| metadata["annotations"][annotation] == "true";
            let (annotation, rule) = if has(SCALE_DISABLED) && (wanted, wanted) != (least, most) {
                (SCALE_DISABLED, "cannot be scaled".to_owned())
            } else if has(SCALE_DOWN_DISABLED) && wanted < least {
                (SCALE_DOWN_DISABLED, format!("cannot have fewer than {least} replicas"))
            } else {
                continue;
            };
            let message = format!("spec.resourceRequests: {kind} '{name}' {rule}: {source} sets {annotation}");
            return Err(Code::ScalingForbidden.failure(message).hint("change or remove `replicas` in that request"));
        }
    }
    Ok(())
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
    fn annotations_of_a_workload_or_its_autoscaler_limit_the_replicas() {
        let workload = json!({"kind": "Deployment", "metadata": {"name": "web"}, "spec": {"replicas": 2}});
        let autoscaler = json!({"kind": "HorizontalPodAutoscaler", "spec": {
            "scaleTargetRef": {"kind": "Deployment", "name": "web"}, "minReplicas": 2, "maxReplicas": 3,
        }});
        for (object, annotation, value, expected) in [
            (&workload, SCALE_DISABLED, "true", [false, true, false]),
            (&workload, SCALE_DISABLED, "false", [true; 3]),
            (&workload, SCALE_DOWN_DISABLED, "true", [false, true, true]),
            (&autoscaler, SCALE_DISABLED, "true", [false; 3]),
            (&autoscaler, SCALE_DOWN_DISABLED, "true", [false, true, true]),
        ] {
            let mut rendered = [Rendered { object: object.clone(), source: String::new() }];
            rendered[0].object["metadata"]["annotations"][annotation] = value.into();
            let allowed = [1, 2, 3].map(|replicas| {
                let (kind, name) = ("Deployment".into(), "web".into());
                let request = ResourceRequest { kind, name, replicas: Some(replicas), containers: Vec::new() };
                check_scaling(&[request], &rendered).is_ok()
            });
            assert_eq!(allowed, expected, "{annotation} on {}", object["kind"]);
        }
    }

    #[test]
    fn requests_are_merged_resource_by_resource_and_what_is_not_there_is_refused() {
        let web = |replicas: i32, cpu: &str| {
            json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web"}, "spec": {
                "replicas": replicas,
                "template": {"spec": {"containers": [{"name": "app", "resources": {"limits": {"cpu": cpu, "memory": "1Gi"}}}]}},
            }})
        };
        let request = |kind: &str, container: &str| ResourceRequest {
            kind: kind.into(),
            name: "web".into(),
            replicas: Some(0),
            containers: vec![(container.into(), json!({"limits": {"cpu": "2"}}))],
        };
        for (request, expected) in [
            (request("Deployment", "app"), Ok(web(0, "2"))),
            (request("Deployment", "proxy"), Err("Deployment 'web' has no container 'proxy'")),
            (request("StatefulSet", "app"), Err("the package renders no StatefulSet 'web'")),
        ] {
            let mut rendered = [Rendered { object: web(3, "1"), source: String::new() }];
            let result = overlay(&[request], &mut rendered).map(|()| rendered[0].object.take());
            assert_eq!(result.map_err(|it| it.message), expected.map_err(|it| format!("spec.resourceRequests: {it}")));
        }
    }
}
