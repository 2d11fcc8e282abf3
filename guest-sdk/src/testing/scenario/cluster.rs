//! Applies operations to a list of objects.

use serde::Deserialize;
use serde_json::Value;

use crate::testing::{Operation, panic_with};
use crate::{Error, Result, ResultExt as _};

/// `namespace` is that of the objects that name none.
pub(super) fn apply(objects: &mut Vec<Value>, namespace: &str, operation: &Operation) -> Result<()> {
    let target = operation.target();
    let wanted = if target.wit.namespace.is_empty() { namespace } else { &target.wit.namespace };
    let position = objects.iter().position(|it| {
        it["kind"] == *target.wit.kind
            && it["metadata"]["name"] == *target.wit.name
            && it["metadata"]["namespace"].as_str().unwrap_or(namespace) == wanted
    });
    let Some(position) = position else {
        if operation.object().is_object() {
            objects.push(stored(operation.object().clone()));
        } else if !matches!(operation, Operation::Delete { .. }) && !operation.options().ignore_missing_object {
            return Err(Error::new("NotFound", format!("{target} does not exist")));
        }
        return Ok(());
    };
    let live = &mut objects[position];
    match operation {
        Operation::Create { .. } => return Err(Error::new("AlreadyExists", format!("{target} already exists"))),
        Operation::CreateIfNotExists { .. } => {}
        Operation::CreateOrUpdate { object, .. } => live.clone_from(object),
        Operation::Apply { object: patch, .. } | Operation::MergePatch { patch, .. } => json_patch::merge(live, patch),
        Operation::JsonPatch { patch, .. } => {
            json_patch::patch(live, &json_patch::Patch::deserialize(patch)?).code("HookOperationRefused")?
        }
        Operation::JqPatch { program, .. } => *live = jq_patched(program, live)?,
        Operation::Delete { .. } => {
            objects.remove(position);
            return Ok(());
        }
    }
    *live = stored(live.take());
    Ok(())
}

fn jq_patched(program: &str, live: &Value) -> Result<Value> {
    let Some(outputs) = crate::testing::evaluate_jq(program, live) else {
        panic_with("to evaluate a jq patch, enable the feature `jq` under [dev-dependencies]")
    };
    match outputs.as_deref() {
        Ok([object @ Value::Object(_)]) => Ok(object.clone()),
        Ok(_) => Err(Error::new("HookOperationRefused", "a jq patch must output exactly one object")),
        Err(why) => Err(Error::new("HookOperationRefused", format!("the jq patch fails: {why}"))),
    }
}

/// The API server moves the `stringData` of a Secret into its `data`.
fn stored(mut object: Value) -> Value {
    if object["kind"] == "Secret"
        && let Some(Value::Object(texts)) = object.as_object_mut().and_then(|it| it.remove("stringData"))
    {
        for (key, text) in texts {
            object["data"][key] = crate::object::base64_encode(text.as_str().unwrap_or_default()).into();
        }
    }
    object
}
