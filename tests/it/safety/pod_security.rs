//! Compares our Pod Security verdicts with those of the API server's admission, on generated Pods.

use barbless_package::grant::policy::PodSecurity;
use barbless_package::grant::policy::pod_security::forbidden;
use serde_json::{Value, json};

use crate::support::{OperatorEnv, eventually};

const PODS: usize = 400;

/// Meets `restricted`, with the settings in the Pod's or in the containers' context.
fn restricted_pod(in_containers: bool) -> Value {
    let inherited = json!({"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}});
    let mut context = if in_containers { inherited.clone() } else { json!({}) };
    (context["allowPrivilegeEscalation"], context["capabilities"]) = (json!(false), json!({"drop": ["ALL"]}));
    let container = |name| json!({"name": name, "image": "example.com/c", "securityContext": context});
    let spec = json!({
        "containers": [container("c")], "initContainers": [container("i")],
        "securityContext": if in_containers { json!({}) } else { inherited },
    });
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "generated"}, "spec": spec})
}

/// Places in a Pod, and the values to try there.
fn settings() -> Vec<(String, Value)> {
    let profiles = json!([null, {"type": "Unconfined"}, {"type": "RuntimeDefault"}, {"type": "Localhost", "localhostProfile": "p"}]);
    let volumes = json!({
        "hostPath": {"path": "/"}, "emptyDir": {}, "nfs": {"server": "s", "path": "/"}, "csi": {"driver": "d"},
        "secret": {"secretName": "s"}, "projected": {"sources": []}, "persistentVolumeClaim": {"claimName": "c"},
    });
    let volumes = volumes.as_object().unwrap().iter().map(|(key, source)| json!([{"name": "v", key: source}]));
    let sysctls = ["kernel.msgmax", "net.ipv4.tcp_rmem", "net.ipv4.ip_local_reserved_ports", "net.core.somaxconn"];
    let mut settings = vec![
        ("spec/volumes".to_owned(), volumes.collect()),
        (
            "spec/securityContext/sysctls".to_owned(),
            sysctls.map(|it| json!([{"name": it, "value": "1"}])).into_iter().collect(),
        ),
        (
            "spec/containers/0/livenessProbe".to_owned(),
            json!([{"httpGet": {"port": 80}}, {"tcpSocket": {"port": 80, "host": "h"}}]),
        ),
        ("spec/containers/0/lifecycle".to_owned(), json!([{"preStop": {"httpGet": {"port": 80, "host": "h"}}}])),
        (
            "metadata/annotations".to_owned(),
            ["unconfined", "runtime/default", "localhost/p"]
                .map(|it| json!({"container.apparmor.security.beta.kubernetes.io/c": it}))
                .into_iter()
                .collect(),
        ),
    ];
    settings.extend(["hostPID", "hostIPC", "hostNetwork"].map(|key| (format!("spec/{key}"), json!([true, false]))));
    for holder in ["spec", "spec/containers/0", "spec/initContainers/0"] {
        let mut context = json!({
            "runAsNonRoot": [null, true, false], "runAsUser": [0, 1000], "seccompProfile": profiles, "appArmorProfile": profiles,
            "seLinuxOptions": [{"type": "container_engine_t"}, {"type": "spc_t"}, {"user": "u"}, {"role": "r"}, {"level": "s0"}],
        });
        if holder != "spec" {
            let added = |name| json!({"drop": ["ALL"], "add": [name]});
            context["capabilities"] =
                json!([null, {"drop": ["NET_RAW"]}, added("NET_BIND_SERVICE"), added("CHOWN"), added("NET_RAW")]);
            context["allowPrivilegeEscalation"] = json!([null, true]);
            context["procMount"] = json!(["Default"]);
            let ports = json!([[{"containerPort": 80}], [{"containerPort": 80, "hostPort": 80}]]);
            settings.push((format!("{holder}/ports"), ports));
            settings.push((
                format!("{holder}/securityContext"),
                json!([null, {"privileged": true}, {"privileged": false}]),
            ));
        }
        let context = context.as_object().unwrap().iter();
        settings.extend(context.map(|(key, values)| (format!("{holder}/securityContext/{key}"), values.clone())));
    }
    settings
}

fn generated_pods() -> Vec<Value> {
    let (mut random, settings) = (fastrand::Rng::with_seed(1), settings());
    let generate = |_| {
        let mut pod = restricted_pod(random.bool());
        for _ in 0..random.usize(1..=3) {
            let (path, values) = random.choice(&settings).unwrap();
            let place = path.split('/').fold(&mut pod, |at, key| if key == "0" { &mut at[0] } else { &mut at[key] });
            *place = random.choice(values.as_array().unwrap()).unwrap().clone();
        }
        pod
    };
    (0..PODS).map(generate).collect()
}

#[tokio::test]
async fn our_verdicts_are_those_of_the_api_server() {
    let (env, pods) = (OperatorEnv::new().await, generated_pods());
    let namespace = format!("/api/v1/namespaces/{}", env.api.namespace());
    let create = async |pod: &Value| {
        let created = env.request("POST", &format!("{namespace}/pods?dryRun=All"), pod).await;
        created.map(drop).map_err(|error| error.to_string())
    };
    for level in [PodSecurity::Baseline, PodSecurity::Restricted] {
        let is_denied = |pod: &Value| forbidden(pod).iter().any(|(first, _)| *first <= level);
        let denied = pods.iter().filter(|pod| is_denied(pod)).count();
        assert!((PODS / 5..PODS * 9 / 10).contains(&denied), "{level:?} denies {denied} Pods");
        // The development cluster has no Pod Security admission.
        if !env.api.is_real() {
            continue;
        }
        let labels = json!({"pod-security.kubernetes.io/enforce": level.as_str(), "pod-security.kubernetes.io/enforce-version": "v1.34"});
        env.request("PATCH", &namespace, &json!({"metadata": {"labels": labels}})).await.unwrap();
        let violates = format!("{}:v1.34", level.as_str());
        let mut probe = restricted_pod(true);
        probe["spec"]["hostPID"] = json!(true);
        eventually("the new level", async || match create(&probe).await {
            Err(error) if error.contains(&violates) => Ok(()),
            other => Err(format!("{other:?}")),
        })
        .await;
        let mut compared = 0;
        for pod in &pods {
            match create(pod).await {
                // Validation comes before admission.
                Err(error) if error.contains("is invalid") => continue,
                Err(error) => assert!(error.contains(&violates) && is_denied(pod), "{error}\n{pod}"),
                Ok(()) => assert!(!is_denied(pod), "{:?}\n{pod}", forbidden(pod)),
            }
            compared += 1;
        }
        assert!(compared > PODS * 9 / 10, "only {compared} Pods are valid");
    }
}
