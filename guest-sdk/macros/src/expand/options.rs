//! Writes the queues and failure policies of single bindings.

use proc_macro2::TokenStream;
use quote::{format_ident, quote};
use serde_json::{Value, json};

use crate::declaration::{Binding, Declaration};

/// The options of a binding, completed with those of its hook. Each pair is the name in Rust and in WIT.
struct Resolved<'a> {
    kind: (&'static str, &'static str),
    binding: &'a str,
    queue: &'a str,
    on_failure: (&'static str, &'static str),
}

fn resolved(declaration: &Declaration) -> impl Iterator<Item = Resolved<'_>> {
    declaration.options.iter().filter_map(|(index, options)| {
        let (kind, binding) = match declaration.bindings.get(*index)? {
            Binding::Schedule { name, .. } => (("Schedule", "schedule"), name),
            Binding::Kubernetes(kubernetes) => (("Kubernetes", "kubernetes"), &kubernetes.name),
            _ => return None,
        };
        let on_failure = match options.allow_failure.unwrap_or(declaration.allow_failure) {
            true => ("Ignore", "ignore"),
            false => ("Retry", "retry"),
        };
        Some(Resolved { kind, binding, queue: options.queue.as_ref().unwrap_or(&declaration.queue), on_failure })
    })
}

/// The method `Hook::binding_options`, unless the default will do.
pub(super) fn build(declaration: &Declaration) -> Option<TokenStream> {
    let hook = &declaration.name;
    let all = resolved(declaration).map(|Resolved { kind, binding, queue, on_failure }| {
        let (kind, on_failure) = (format_ident!("{}", kind.0), format_ident!("{}", on_failure.0));
        quote!(BindingOptions {
            hook: ::std::string::String::from(#hook),
            kind: BindingKind::#kind,
            binding: ::std::string::String::from(#binding),
            queue: ::std::string::String::from(#queue),
            on_failure: FailurePolicy::#on_failure,
        })
    });
    (!declaration.options.is_empty()).then(|| {
        quote! {
            fn binding_options() -> ::std::vec::Vec<::barbless_sdk::declaration::BindingOptions> {
                use ::barbless_sdk::declaration::*;
                ::std::vec![#(#all),*]
            }
        }
    })
}

pub(super) fn to_json(declaration: &Declaration) -> Value {
    let all = resolved(declaration);
    all.map(|it| json!({"kind": it.kind.1, "binding": it.binding, "queue": it.queue, "on-failure": it.on_failure.1}))
        .collect()
}
