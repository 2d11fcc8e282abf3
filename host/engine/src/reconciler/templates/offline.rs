//! Renders without a cluster and without release records, for `barbless render` with and without attachments.

use std::time::Instant;

use barbless_package::failure::Failure;
use barbless_package::identity::ApplicationId;
use barbless_package::package::deckhouse::crd;
use barbless_package::package::requirement::Platform;
use barbless_release::application::ApplicationInput;
use barbless_template as template;
use serde_json::Value;

use super::{RENDER_DEADLINE, TemplateSource, View, render_with};
use crate::reconciler::environment::offline::OfflineRelease;

const PREDICTABLE: &str = "the output has predictable secrets: anyone who knows the namespace and the name can compute its \
                           generated passwords and keys; omit --repeatable for output that you apply";

/// One render without a cluster.
#[derive(Debug)]
pub struct OfflineRender<'a> {
    pub source: TemplateSource<'a>,
    pub id: &'a ApplicationId,
    pub input: &'a ApplicationInput,
    pub release: &'a OfflineRelease,
    pub platform: Platform,
    /// The values document.
    pub values: Value,
    /// The effective settings.
    pub settings: Value,
}

impl OfflineRender<'_> {
    /// The objects stay as the templates wrote them.
    pub fn render(self) -> Result<template::Rendered, Failure> {
        let Self { source, id, input, release, platform, values, settings } = self;
        let view = View {
            values,
            settings,
            integers: input.spec.integer_settings.iter().cloned().collect(),
            namespace: release.namespace.clone(),
            name: id.name().to_owned(),
            release_name: release.name.clone(),
            revision: release.revision,
            is_install: release.is_install,
            kube_version: release.kube_version.clone(),
            api_versions: release.api_versions.clone(),
            registry: None,
            platform,
            now: release.now,
            seed: release.seed,
            certificate_keys: template::CertificateKeys::Rsa,
            only_library_subcharts: false,
        };
        let begun = Instant::now();
        let late = &|| begun.elapsed() >= RENDER_DEADLINE;
        let (mut rendered, warning) =
            render_with(source, view, &input.release(), &template::NoLookup, late, |input, options| {
                // Like `helm template`, which only prints them.
                options.skip_crd_parsing = matches!(source, TemplateSource::Chart(_));
                if release.is_seed_secret {
                    return template::render_with(input, options);
                }
                let (mut rendered, has_secrets) = template::render_detecting_secrets(input, options)?;
                rendered.warnings.extend(has_secrets.then(|| PREDICTABLE.to_owned()));
                Ok(rendered)
            })?;
        rendered.warnings.extend(warning);
        if matches!(source, TemplateSource::Package(_)) {
            warn_of_unknown_crd_fields(&mut rendered);
        }
        Ok(rendered)
    }
}

/// An installation would drop them.
fn warn_of_unknown_crd_fields(rendered: &mut template::Rendered) {
    let definitions =
        rendered.crds.iter().chain(&rendered.manifests).filter(|it| it.object["kind"] == "CustomResourceDefinition");
    for manifest in definitions {
        let removed = Vec::from_iter(crd::prune_unknown_fields(&mut manifest.object.clone()));
        rendered.warnings.extend(super::unknown_crd_fields(&manifest.source, &removed));
    }
}
