//! Helm charts as packages.

mod approvals;
mod changes;
mod commands;
mod confirmation;
mod controllers;
mod crds;
mod edited_passwords;
mod empty_volumes;
mod exact_plans;
mod for_git;
mod helm_flags;
mod helm_meaning;
mod hook_checks;
mod hook_input;
mod listing;
mod network;
mod operator;
mod operator_confirmation;
mod operator_plan;
mod parity;
mod planned_repairs;
mod recipes;
mod release;
mod requests;
mod rollback;
mod secrets;
mod sources;
pub(crate) mod standalone;
mod tracked_claims;
mod unrequested;
mod upgrade;
mod whole_plans;

use std::path::{Path, PathBuf};

const CONFIG: &str = r#"apiVersion: v1
kind: ConfigMap
metadata: {name: "{{ .Release.Name }}-config"}
data:
  values: {{ toJson .Values | quote }}
  files: "{{ range $path, $_ := .Files }}{{ $path }} {{ end }}"
"#;

/// Needs a permission of each sort: `lookup`, CRDs, RBAC, cluster scope and another namespace.
const PRIVILEGED: &str = r#"{{ $_ := lookup "v1" "Secret" .Release.Namespace "login" }}
{{ $_ := lookup "apiextensions.k8s.io/v1" "CustomResourceDefinition" "" "kites.example.com" }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "{{ .Release.Namespace }}-reader"}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: "{{ .Release.Namespace }}-reader", namespace: kube-system}
"#;

const PERMISSIONS: &str = r#"  - {apiGroups: [""], kinds: [Secret], verbs: [watch]}
  - {apiGroups: [apiextensions.k8s.io], kinds: [CustomResourceDefinition], verbs: [watch], cluster: true}
  - {apiGroups: [rbac.authorization.k8s.io], kinds: [ClusterRole], verbs: [apply], cluster: true}
  - {apiGroups: [rbac.authorization.k8s.io], kinds: [Role], verbs: [apply], namespaces: [kube-system]}
"#;

/// Writes a chart whose ConfigMap `<release>-config` shows its values and files.
pub(crate) fn chart(parent: &Path, name: &str, files: &[(&str, &str)]) -> PathBuf {
    let metadata = format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\n");
    let folder = parent.join(name);
    for (path, text) in [("Chart.yaml", metadata.as_str()), ("templates/config.yaml", CONFIG)].iter().chain(files) {
        write(&folder.join(path), text.as_bytes());
    }
    folder
}

fn write(path: &Path, bytes: &[u8]) {
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, bytes).unwrap();
}

fn pack(chart: &Path, archive: &Path) {
    let file = flate2::write::GzEncoder::new(std::fs::File::create(archive).unwrap(), flate2::Compression::fast());
    let mut tar = tar::Builder::new(file);
    tar.append_dir_all("chart", chart).unwrap();
    tar.into_inner().unwrap().finish().unwrap();
}
