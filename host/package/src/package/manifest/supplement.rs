//! A `package.yaml` without `type` beside a `module.yaml`. Deckhouse modules use it for requirements in the newer form.

use serde_json::Value;

use super::Manifest;
use crate::package::document::Document;
use crate::package::reader::Reader;
use crate::package::requirement::Requirements;
use crate::package::{MANIFEST, MODULE_MANIFEST, PackageSource, Problem};

impl PackageSource {
    /// The `package.yaml`, if it only adds to a `module.yaml`.
    pub(crate) fn module_supplement(&self) -> Option<Document> {
        self.get(MODULE_MANIFEST)?;
        Document::parse(MANIFEST, &self.text(MANIFEST)?.ok()?).ok().filter(|it| it.value.get("type").is_none())
    }
}

impl Manifest {
    /// Replaces the requirements that the supplement states.
    pub(crate) fn supplemented(mut self, source: &PackageSource) -> Result<Self, Vec<Problem>> {
        let Some(mut document) = source.module_supplement() else { return Ok(self) };
        // Groups need no name in this form.
        let groups = document.value.pointer_mut("/requirements/modules/anyOf").and_then(Value::as_array_mut);
        for (index, group) in groups.into_iter().flatten().filter_map(Value::as_object_mut).enumerate() {
            group.entry("name").or_insert_with(|| format!("#{}", index + 1).into());
        }
        let mut reader = Reader::new(&document);
        let root = reader.root(&["apiVersion", "name", "requirements", "subscribe"]);
        if let Some(node) = root.and_then(|root| reader.member(&root, "requirements")) {
            let (new, old) = (reader.requirements(&node), self.requirements);
            self.requirements = Requirements {
                kubernetes: new.kubernetes.or(old.kubernetes),
                deckhouse: new.deckhouse.or(old.deckhouse),
                modules: if node.value["modules"].is_null() { old.modules } else { new.modules },
            };
        }
        if reader.problems.is_empty() { Ok(self) } else { Err(reader.problems) }
    }
}
