//! Writes webhook bindings.

use proc_macro2::TokenStream;
use quote::quote;
use serde_json::{Value, json};

use super::{build_labels, labels_to_json, option, strings};
use crate::declaration::{Admission, Conversion, Rule};

pub(super) fn build_admission(variant: &TokenStream, binding: &Admission) -> TokenStream {
    let Admission { name, rules, ignore_failure, timeout_seconds, labels, namespace_labels, conditions } = binding;
    let rules = rules.iter().map(|Rule { group, version, resources, operations }| {
        let (resources, operations) = (strings(resources), strings(operations));
        quote! {
            AdmissionRule {
                api_groups: ::std::vec![#group.into()],
                api_versions: ::std::vec![#version.into()],
                resources: #resources,
                operations: #operations,
                scope: "*".into(),
            }
        }
    });
    let [labels, namespace_labels] = [labels, namespace_labels].map(|it| option(it.as_ref().map(build_labels)));
    let conditions = pairs(conditions);
    quote! {
        Binding::#variant(AdmissionBinding {
            name: #name.into(),
            rules: ::std::vec![#(#rules),*],
            ignore_failure: #ignore_failure,
            timeout_seconds: #timeout_seconds,
            label_selector: #labels,
            namespace_labels: #namespace_labels,
            match_conditions: #conditions,
        })
    }
}

pub(super) fn build_conversion(Conversion { name, crd, steps }: &Conversion) -> TokenStream {
    let steps = pairs(steps);
    quote!(Binding::Conversion(ConversionBinding { name: #name.into(), crd_name: #crd.into(), conversions: #steps }))
}

fn pairs(pairs: &[(String, String)]) -> TokenStream {
    let pairs = pairs.iter().map(|(left, right)| quote!((#left.into(), #right.into())));
    quote!(::std::vec![#(#pairs),*])
}

pub(super) fn admission_to_json(binding: &Admission) -> Value {
    let rules = binding.rules.iter().map(|Rule { group, version, resources, operations }| {
        json!({"api-groups": [group], "api-versions": [version], "resources": resources, "operations": operations, "scope": "*"})
    });
    json!({
        "name": binding.name,
        "rules": Value::from_iter(rules),
        "ignore-failure": binding.ignore_failure,
        "timeout-seconds": binding.timeout_seconds,
        "label-selector": binding.labels.as_ref().map(labels_to_json),
        "namespace-labels": binding.namespace_labels.as_ref().map(labels_to_json),
        "match-conditions": binding.conditions,
    })
}
