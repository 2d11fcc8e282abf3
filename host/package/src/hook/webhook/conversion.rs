//! Takes the objects of a ConversionReview to the desired version, each by the shortest chain of declared steps.

use std::collections::{BTreeMap, VecDeque};

use serde_json::{Value, json};

use super::{Review, WebhookKind, bare, group_of};
use crate::failure::Failure;
use crate::hook::HookDeclaration;
use crate::limits::{CONVERSION_BATCH_BYTES, CONVERSION_BYTES};
use crate::reason::Code;
use crate::run::Sum;

/// A conversion under way.
#[derive(Debug)]
pub struct Chain<'a> {
    crd_name: &'a str,
    /// The steps that are still to come, the nearest to the desired version first.
    steps: Vec<Step<'a>>,
    /// Each with its bytes.
    objects: Vec<(Value, usize)>,
    /// Indices of the objects that a hook has.
    lent: Vec<usize>,
}

#[derive(Debug, Clone, Copy)]
struct Step<'a> {
    hook: &'a str,
    binding: &'a str,
    from: &'a str,
    to: &'a str,
}

fn version<'a>(crd_name: &str, object: &'a Value) -> &'a str {
    bare(crd_name, object["apiVersion"].as_str().unwrap_or_default())
}

fn sized(object: Value) -> (Value, usize) {
    let bytes = Sum::of(&object).bytes;
    (object, bytes)
}

impl<'a> Chain<'a> {
    /// Plans a ConversionRequest. Of chains of one length, the order of hooks and their steps picks one.
    ///
    /// # Errors
    /// If no chain leads from the version of an object to the desired one.
    pub fn new(
        hooks: impl IntoIterator<Item = &'a HookDeclaration>,
        crd_name: &'a str,
        mut request: Value,
    ) -> Result<Self, Failure> {
        let Some(Value::Array(objects)) = request.get_mut("objects").map(Value::take) else {
            return Err(Code::BadReview.failure("the request has no objects"));
        };
        let desired = bare(crd_name, request["desiredAPIVersion"].as_str().unwrap_or_default());
        let mut into: BTreeMap<&str, Vec<Step<'a>>> = BTreeMap::new();
        for hook in hooks {
            for binding in hook.conversions().filter(|it| it.crd_name == crd_name) {
                for (from, to) in binding.steps() {
                    into.entry(to).or_default().push(Step { hook: &hook.name, binding: &binding.name, from, to });
                }
            }
        }
        // Breadth first, backwards: each version gets the first step of its shortest chain.
        let (mut steps, mut open) = (Vec::new(), VecDeque::from([desired]));
        let mut reached = std::collections::BTreeSet::from([desired]);
        while let Some(to) = open.pop_front() {
            for step in into.get(to).into_iter().flatten().filter(|step| reached.insert(step.from)) {
                steps.push(*step);
                open.push_back(step.from);
            }
        }
        if let Some(from) = objects.iter().map(|it| version(crd_name, it)).find(|it| !reached.contains(it)) {
            let message = format!("no hook converts {crd_name} from {from:.63} to {desired:.63}");
            return Err(Code::NoConversion.failure(message).hint("declare the missing step in a conversion binding"));
        }
        Ok(Self { crd_name, steps, objects: objects.into_iter().map(sized).collect(), lent: Vec::new() })
    }

    /// The next hook to run, with objects of the one version that its step begins at; nothing when all are converted.
    pub fn ask(&mut self) -> Option<(&'a str, Review)> {
        while let Some(&Step { hook, binding, from, to }) = self.steps.last() {
            let (mut batch, mut bytes) = (Vec::new(), 0);
            for (index, (object, size)) in self.objects.iter_mut().enumerate() {
                if version(self.crd_name, object) == from
                    && (batch.is_empty() || bytes + *size <= CONVERSION_BATCH_BYTES)
                {
                    bytes += *size;
                    batch.push(object.take());
                    self.lent.push(index);
                }
            }
            if !batch.is_empty() {
                let desired = json!(format!("{}/{to}", group_of(self.crd_name)));
                let request = Value::from_iter([("desiredAPIVersion", desired), ("objects", batch.into())]);
                return Some((hook, Review { kind: WebhookKind::Conversion, binding: binding.to_owned(), request }));
            }
            self.steps.pop();
        }
        None
    }

    /// Takes the answer of that hook, which has passed [`Review::misfit`].
    ///
    /// # Errors
    /// If the objects have grown too large.
    pub fn answered(&mut self, converted: Vec<Value>) -> Result<(), Failure> {
        for (index, object) in self.lent.drain(..).zip(converted) {
            if let Some(place) = self.objects.get_mut(index) {
                *place = sized(object);
            }
        }
        if self.objects.iter().map(|(_, bytes)| bytes).sum::<usize>() > CONVERSION_BYTES {
            let message = format!("the converted objects exceed {CONVERSION_BYTES} bytes");
            return Err(Code::ReviewTooLarge.failure(message).hint("list them in pages"));
        }
        Ok(())
    }

    /// The objects, in the order of the request.
    #[must_use]
    pub fn into_objects(self) -> Vec<Value> {
        self.objects.into_iter().map(|(object, _)| object).collect()
    }
}

/// Checks the conversion bindings of a module against the definitions in its `crds/`.
///
/// # Errors
/// If one names another definition, or a version that its definition does not have.
pub fn check<'a>(hooks: impl IntoIterator<Item = &'a HookDeclaration>, definitions: &[&Value]) -> Result<(), Failure> {
    for hook in hooks {
        for binding in hook.conversions() {
            let place = format!("hook '{}', binding '{}': {}", hook.name, binding.name, binding.crd_name);
            let Some(definition) = definitions.iter().find(|it| it["metadata"]["name"] == binding.crd_name) else {
                let failure = Code::ForeignDefinition.failure(format!("{place} is not in crds/"));
                return Err(failure.hint("a module converts only the resources that it defines"));
            };
            let has =
                |name| definition["spec"]["versions"].as_array().into_iter().flatten().any(|it| it["name"] == name);
            if let Some(version) = binding.steps().flat_map(<[&str; 2]>::from).find(|it| !has(*it)) {
                let failure = Code::BadConversion.failure(format!("{place} has no version {version}"));
                return Err(failure.hint("add the version to the CRD, or remove the step"));
            }
        }
    }
    Ok(())
}

/// The `spec.conversion` for a definition that a hook converted until now, and none does any more.
///
/// # Errors
/// If it would be the strategy `None` by omission, which passes objects of one version off as another.
pub fn successor(definition: &Value) -> Result<Value, Failure> {
    match &definition["spec"]["conversion"] {
        Value::Null if definition["spec"]["versions"].get(1).is_some() => {
            let message =
                format!("{} has several versions, and no hook converts them any more", definition["metadata"]["name"]);
            Err(Code::ConversionDropped.failure(message).hint("keep the binding, or set spec.conversion in crds/"))
        }
        Value::Null => Ok(json!({"strategy": "None"})),
        own => Ok(own.clone()),
    }
}
