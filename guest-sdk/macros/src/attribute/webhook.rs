//! Reads `validating(…)`, `mutating(…)` and `conversion(…)`. Names and words of Kubernetes are checked by the host.

use proc_macro2::Span;
use syn::parse::{Parse, ParseStream};
use syn::{Error, LitInt, LitStr, Result, Token, parenthesized};

use super::{each, filled, flag, list, once, parse_labels, some_strings, unknown};
use crate::declaration::{Admission, Conversion, Rule};

pub(super) fn admission(input: ParseStream<'_>, span: Span) -> Result<Box<Admission>> {
    let (mut name, mut ignore_failure, mut timeout, mut labels, mut namespace_labels) = (None, None, None, None, None);
    let (mut rules, mut conditions) = (Vec::new(), Vec::new());
    let inside;
    parenthesized!(inside in input);
    each(&inside, |word, input| match word.to_string().as_str() {
        "name" => once(&mut name, &word, filled(input)?),
        "rule" => rule(input, word.span()).map(|rule| rules.push(rule)),
        "condition" => pairs::<Token![=]>(input).map(|more| conditions.extend(more)),
        "labels" => once(&mut labels, &word, parse_labels(input)?),
        "namespace_labels" => once(&mut namespace_labels, &word, parse_labels(input)?),
        "ignore_failure" => once(&mut ignore_failure, &word, flag(input)?),
        "timeout_seconds" => {
            input.parse::<Token![=]>()?;
            once(&mut timeout, &word, input.parse::<LitInt>()?.base10_parse()?)
        }
        _ => Err(unknown(
            &word,
            "`name`, `rule`, `labels`, `namespace_labels`, `condition`, `ignore_failure` or `timeout_seconds`",
        )),
    })?;
    let Some(name) = name.filter(|_| !rules.is_empty()) else {
        return Err(Error::new(span, "a webhook needs `name = \"…\"` and at least one `rule(…)`"));
    };
    let (ignore_failure, timeout_seconds) = (ignore_failure.unwrap_or(false), timeout.unwrap_or(10));
    Ok(Box::new(Admission { name, rules, ignore_failure, timeout_seconds, labels, namespace_labels, conditions }))
}

fn rule(input: ParseStream<'_>, span: Span) -> Result<Rule> {
    let (mut api_version, mut resources, mut operations) = (None, None, None);
    let inside;
    parenthesized!(inside in input);
    each(&inside, |word, input| match word.to_string().as_str() {
        "api_version" => once(&mut api_version, &word, filled(input)?),
        "resources" => once(&mut resources, &word, some_strings(input)?),
        "operations" => once(&mut operations, &word, some_strings(input)?),
        _ => Err(unknown(&word, "`api_version`, `resources` or `operations`")),
    })?;
    let (Some(api_version), Some(resources), Some(operations)) = (api_version, resources, operations) else {
        return Err(Error::new(span, "`rule` needs `api_version = \"…\"`, `resources(…)` and `operations(…)`"));
    };
    let (group, version) = api_version.split_once('/').unwrap_or(("", &api_version));
    Ok(Rule { group: group.to_owned(), version: version.to_owned(), resources, operations })
}

pub(super) fn conversion(input: ParseStream<'_>, span: Span) -> Result<Conversion> {
    let (mut name, mut crd, mut steps) = (None, None, None);
    let inside;
    parenthesized!(inside in input);
    each(&inside, |word, input| match word.to_string().as_str() {
        "name" => once(&mut name, &word, filled(input)?),
        "crd" => once(&mut crd, &word, filled(input)?),
        "steps" => once(&mut steps, &word, pairs::<Token![->]>(input)?),
        _ => Err(unknown(&word, "`name`, `crd` or `steps`")),
    })?;
    let (Some(crd), Some(steps)) = (crd, steps) else {
        return Err(Error::new(span, "`conversion` needs `crd = \"…\"` and `steps(\"v1\" -> \"v2\")`"));
    };
    Ok(Conversion { name: name.unwrap_or_else(|| crd.clone()), crd, steps })
}

/// `("…" S "…", …)`.
fn pairs<S: Parse>(input: ParseStream<'_>) -> Result<Vec<(String, String)>> {
    let mut pairs = Vec::new();
    let inside;
    parenthesized!(inside in input);
    list(&inside, |input| {
        let (left, _, right) = (input.parse::<LitStr>()?, input.parse::<S>()?, input.parse::<LitStr>()?);
        pairs.push((left.value(), right.value()));
        Ok(())
    })?;
    Ok(pairs)
}
