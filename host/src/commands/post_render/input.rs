//! The two formats of `post-render`: a YAML stream, and the ResourceList of a
//! [KRM function](https://github.com/kubernetes-sigs/kustomize/blob/master/cmd/config/docs/api-conventions/functions-spec.md).

use std::io::{IsTerminal as _, Read as _};

use barbless_engine::report::{Exit, Report};
use barbless_package::attachment::internal_annotations::InternalAnnotations;
use barbless_package::reason::Code;
use barbless_release::release::Rendered;
use barbless_template::{Manifest, stream};
use serde_json::{Value, json};

const PLACE: &str = "standard input";
const BYTES_MAX: u64 = 128 << 20;

pub(super) struct Input {
    /// The source of each is the position of its document.
    pub(super) objects: Vec<Rendered>,
    documents: Vec<Manifest>,
    /// By the same position.
    annotations: Vec<InternalAnnotations>,
}

fn invalid(why: impl Into<String>) -> Report {
    Report::new(Code::BadManifest.as_str(), why).at(PLACE).exit(Exit::Usage)
}

impl Input {
    pub(super) fn read() -> Result<Self, Report> {
        let mut bytes = Vec::new();
        if std::io::stdin().is_terminal() {
            return Err(invalid("it is a terminal").hint("pipe manifests into this command"));
        }
        std::io::stdin().take(BYTES_MAX + 1).read_to_end(&mut bytes).map_err(|error| invalid(error.to_string()))?;
        if bytes.len() as u64 > BYTES_MAX {
            return Err(invalid(format!("it has more than {} MiB", BYTES_MAX >> 20)));
        }
        let text = barbless_yaml::decode(&bytes).map_err(|error| invalid(error.to_string()))?;
        // The whole error would quote a line, which may be of a Secret.
        let documents =
            stream::read(PLACE, &text).map_err(|error| invalid(format!("line {}: {}", error.line, error.message)))?;
        if let Some(document) = documents.iter().find(|it| it.kind().is_empty()) {
            return Err(invalid(format!("line {}: the document has no kind", document.line)));
        }
        let mut objects: Vec<Value> = match resource_list(&documents).map(|it| &it["items"]) {
            Some(Value::Array(items)) => items.clone(),
            Some(Value::Null) => Vec::new(),
            Some(_) => return Err(invalid("`items` of the ResourceList is not a list")),
            None => documents.iter().map(|it| it.object.clone()).collect(),
        };
        let annotations = objects.iter_mut().map(InternalAnnotations::take).collect();
        let objects =
            objects.into_iter().enumerate().map(|(index, object)| Rendered { object, source: index.to_string() });
        Ok(Self { objects: objects.collect(), documents, annotations })
    }

    /// The output in the format of the input. An object keeps the comments before it, such as Helm's `# Source`.
    pub(super) fn with_objects(&self, mut objects: Vec<Rendered>) -> Result<String, Report> {
        for Rendered { object, source } in &mut objects {
            if let Some(annotations) = source.parse().ok().and_then(|index: usize| self.annotations.get(index)) {
                annotations.restore(object);
            }
        }
        let write =
            |object: &Value| stream::write(object).map_err(|error| Report::new(error.code(), error.message.clone()));
        if let Some(list) = resource_list(&self.documents) {
            let items = Value::from_iter(objects.into_iter().map(|it| it.object));
            return write(&json!({"apiVersion": list["apiVersion"], "kind": list["kind"], "items": items}));
        }
        let documents = objects.iter().map(|Rendered { object, source }| {
            let original = source.parse().ok().and_then(|index: usize| self.documents.get(index));
            let comments =
                original.iter().flat_map(|it| it.text.split_inclusive('\n')).take_while(|it| it.starts_with('#'));
            Ok(format!("---\n{}{}", String::from_iter(comments), write(object)?))
        });
        documents.collect()
    }
}

fn resource_list(documents: &[Manifest]) -> Option<&Value> {
    let [Manifest { object, .. }] = documents else { return None };
    (object["kind"] == "ResourceList" && object["apiVersion"].as_str()?.starts_with("config.kubernetes.io/"))
        .then_some(object)
}
