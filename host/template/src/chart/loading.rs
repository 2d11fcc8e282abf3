//! Bounds the work on a chart before its templates run. Archives, aliases of dependencies and imported values all multiply
//! what its files hold.

use barbless_yaml::budget::{DocumentBudget, memory_of, memory_of_map};

use super::{Chart, is_crd};
use crate::{
    error::Error,
    limits::{Limit, Limits},
    render::Input,
};

/// Memory of a copy of a chart, and of its entry for one file or dependency.
const CHART_BYTES: usize = 4096;
const ENTRY_BYTES: usize = 256;

/// What is left of the memory and the time of one load.
pub(super) struct Loading<'a> {
    pub(super) limits: &'a Limits,
    pub(super) budget: DocumentBudget,
    deadline: &'a dyn Fn() -> bool,
}

impl<'a> Loading<'a> {
    pub(super) fn new(input: &'a Input<'_>) -> Self {
        Self { limits: &input.limits, budget: input.limits.document_budget(), deadline: input.deadline }
    }

    /// `path` is the file that is blamed.
    pub(super) fn spend(&mut self, path: &str, bytes: usize) -> Result<(), Error> {
        if (self.deadline)() {
            return Err(Error::limit(path, Limit::Deadline));
        }
        self.budget.spend(bytes).map_err(|_| Error::limit(path, Limit::Memory))
    }

    pub(super) fn copy(&mut self, chart: &Chart) -> Result<Chart, Error> {
        self.spend("Chart.yaml", bytes_of(chart))?;
        Ok(chart.clone())
    }
}

/// Copies share the content of files, but each has its own text of the CRDs, and compiles the schema again.
fn bytes_of(chart: &Chart) -> usize {
    let paths = chart.templates.iter().map(|(path, _)| path.len()).chain(chart.files.keys().map(|path| path.len()));
    let crds = chart.files.iter().filter(|(path, _)| is_crd(path)).map(|(_, content)| content.len());
    let dependencies = chart.metadata.dependencies.iter().map(|it| {
        let texts = [&it.name, &it.version, &it.repository, &it.condition, &it.alias].into_iter().chain(&it.tags);
        let imports = it.import_values.iter().map(|it| ENTRY_BYTES + memory_of(it));
        texts.map(|text| size_of::<String>() + text.len()).chain(imports).sum::<usize>()
    });
    CHART_BYTES
        + memory_of_map(&chart.values)
        + memory_of_map(&chart.metadata.raw)
        + chart.schema.as_ref().map_or(0, |text| text.len())
        + paths.chain(crds).chain(dependencies).map(|bytes| ENTRY_BYTES + bytes).sum::<usize>()
        + chart.children.iter().map(bytes_of).sum::<usize>()
}
