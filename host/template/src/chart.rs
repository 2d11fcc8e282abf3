//! Ordinary Helm charts: loading, dependencies, values, and the data that their templates see.
//!
//! Whatever is in `charts/` is used as it lies there; nothing is fetched.

mod archive;
mod coalesce;
mod dependencies;
mod ignore;
mod load;
mod loading;
mod schema;
#[cfg(test)]
mod tests;

use std::{cell::OnceCell, collections::BTreeMap, rc::Rc};

use serde_json::{Map, Value as Json};

pub use archive::unpack;
pub use ignore::IgnoreRules;
pub use load::read_values;
pub(crate) use load::{is_crd, without_bom};
use loading::Loading;
#[cfg(test)]
pub(crate) use tests::tar_of;

use crate::{
    error::Error,
    funcs::semver,
    object::Object,
    render::{self, Input, Plan, Template},
    set,
    string::ByteString,
    value::{Map as ValueMap, MapKind, Value},
};

/// A chart and the charts below it.
#[derive(Clone, Default)]
struct Chart {
    metadata: Metadata,
    values: Map<String, Json>,
    /// `values.schema.json`.
    schema: Option<Rc<str>>,
    /// Path below the chart and text.
    templates: Vec<(String, ByteString)>,
    /// What `.Files` shows.
    files: BTreeMap<ByteString, Rc<[u8]>>,
    children: Vec<Self>,
}

#[derive(Clone, Default)]
struct Metadata {
    api_version: String,
    name: String,
    version: String,
    app_version: String,
    kind: String,
    kube_version: String,
    /// The whole of `Chart.yaml`.
    raw: Map<String, Json>,
    dependencies: Vec<Dependency>,
    /// Whether `Chart.yaml` has a list of dependencies at all: Helm merges values differently then.
    declares_dependencies: bool,
}

#[derive(Clone)]
struct Dependency {
    name: String,
    version: String,
    repository: String,
    condition: String,
    tags: Vec<String>,
    alias: String,
    import_values: Vec<Json>,
    enabled: bool,
}

impl Chart {
    fn name(&self) -> &str {
        &self.metadata.name
    }

    fn is_library(&self) -> bool {
        self.metadata.kind == "library"
    }
}

/// A loaded chart with its merged and validated values.
pub(crate) struct Prepared {
    root: Chart,
    values: Json,
    warnings: Vec<String>,
}

/// The templates of a chart with their data. `prepared` is empty, or was filled with the same files and values.
pub(crate) fn plan(
    input: &Input<'_>,
    root_number: fn(&serde_json::Number) -> Value,
    prepared: &OnceCell<Prepared>,
    warnings: &mut Vec<String>,
) -> Result<Plan, Error> {
    let Prepared { root, values, warnings: earlier } = match prepared.get() {
        Some(prepared) => prepared,
        None => prepare(input).map(|new| prepared.get_or_init(|| new))?,
    };
    warnings.extend_from_slice(earlier);
    let mut plan = Plan { name: root.name().to_string(), templates: Vec::new(), crds: Vec::new() };
    collect(root, root.name(), true, &render::values(values, Value::typed), &Roots::new(input, root_number), &mut plan);
    definitions(root, root.name(), &mut plan.crds);
    Ok(plan)
}

fn prepare(input: &Input<'_>) -> Result<Prepared, Error> {
    let loading = &mut Loading::new(input);
    let mut root = load::load(&input.files.0, loading)?;
    if root.is_library() {
        return Err(Error::chart("Chart.yaml", "library charts are not installable")
            .with_hint("a library chart only provides named templates to other charts"));
    }
    check_kube_version(&root, &input.capabilities.kube_version)?;
    let user = match &input.values {
        Json::Object(map) if input.whole_numbers_are_int64 => map.clone(),
        Json::Object(map) => set::floats_of(map.clone()),
        Json::Null => Map::new(),
        other => {
            let kind = crate::json::kind(other);
            return Err(Error::chart("values", format!("the values must be a map, not of type {kind}")));
        }
    };
    let mut warnings = Vec::new();
    dependencies::process(loading, &mut root, &user, &mut warnings)?;
    let values = coalesce::coalesce_values(&input.limits, &root, user, &mut warnings)?;
    if !input.skip_schema_validation {
        schema::check(&root, &values, &input.limits)?;
    }
    Ok(Prepared { root, values: Json::Object(values), warnings })
}

/// The defaults of a chart and of the subcharts that the values of the input enable.
pub(crate) fn defaults(input: &Input<'_>) -> Result<Json, Error> {
    let loading = &mut Loading::new(input);
    let mut root = load::load(&input.files.0, loading)?;
    let mut warnings = Vec::new();
    dependencies::process(loading, &mut root, &input.values.as_object().cloned().unwrap_or_default(), &mut warnings)?;
    coalesce::coalesce_values(&input.limits, &root, Map::new(), &mut warnings).map(Json::Object)
}

/// The defaults of each subchart, whether or not it is enabled, under its key.
pub(crate) fn subchart_defaults(input: &Input<'_>) -> Result<Json, Error> {
    let loading = &mut Loading::new(input);
    let mut root = load::load(&input.files.0, loading)?;
    enable_all(&mut root);
    dependencies::process(loading, &mut root, &Map::new(), &mut Vec::new())?;
    let mut values = coalesce::coalesce_values(&input.limits, &root, Map::new(), &mut Vec::new())?;
    values.retain(|key, _| root.children.iter().any(|it| it.name() == key));
    // The global values of the parent would not follow its settings here.
    for own in values.values_mut().filter_map(Json::as_object_mut) {
        own.remove("global");
    }
    Ok(Json::Object(values))
}

fn enable_all(chart: &mut Chart) {
    chart.metadata.dependencies.retain(|it| chart.children.iter().any(|child| child.name() == it.name));
    for dependency in &mut chart.metadata.dependencies {
        dependency.condition.clear();
        dependency.tags.clear();
    }
    chart.children.iter_mut().for_each(enable_all);
}

/// Adds the charts in `charts/` of a package that has no `Chart.yaml`. `dot` is the root object of its templates.
pub(crate) fn add_package_subcharts(
    input: &Input<'_>,
    options: &crate::Options,
    dot: &ValueMap,
    plan: &mut Plan,
    warnings: &mut Vec<String>,
) -> Result<(), Error> {
    let loading = &mut Loading::new(input);
    let mut children = load::package_subcharts(&input.files.0, loading)?;
    for child in children.extract_if(.., |child| options.only_library_subcharts && !child.is_library()) {
        warnings.push(format!("subchart {} is ignored; add a Chart.yaml to the package to use it", child.name()));
    }
    if children.is_empty() {
        return Ok(());
    }
    let metadata = Metadata { name: plan.name.clone(), declares_dependencies: true, ..Metadata::default() };
    let mut root = Chart { metadata, children, ..Chart::default() };
    let user = input.values.as_object().cloned().unwrap_or_default();
    dependencies::process(loading, &mut root, &user, warnings)?;
    let values = coalesce::coalesce_values(&input.limits, &root, user, warnings)?;
    if !input.skip_schema_validation {
        schema::check(&root, &values, &input.limits)?;
    }
    let values = render::values(&Json::Object(values), render::number_reader(options));
    let mut roots = Roots::new(input, render::number_reader(options));
    roots.extra.retain(|(name, _)| name != "Chart");
    dot.set("Subcharts", collect_children(&root, root.name(), &values, &roots, plan));
    dot.set("Values", values);
    definitions(&root, root.name(), &mut plan.crds);
    Ok(())
}

fn check_kube_version(chart: &Chart, kube: &str) -> Result<(), Error> {
    let wanted = &chart.metadata.kube_version;
    if wanted.is_empty() {
        return Ok(());
    }
    let fits = semver::satisfies(kube, wanted);
    if fits {
        return Ok(());
    }
    let message = format!("chart requires kubeVersion: {wanted} which is incompatible with Kubernetes {kube}");
    Err(Error::chart("Chart.yaml", message))
}

struct Roots {
    release: Value,
    capabilities: Value,
    extra: Vec<(String, Value)>,
}

impl Roots {
    fn new(input: &Input<'_>, number: fn(&serde_json::Number) -> Value) -> Self {
        Self {
            release: render::release(input),
            capabilities: render::capabilities(input),
            extra: input
                .roots
                .iter()
                .map(|(name, value)| (name.clone(), Value::from_json_with(value, number)))
                .collect(),
        }
    }
}

/// Adds the templates of the subcharts, and returns `.Subcharts`.
fn collect_children(chart: &Chart, path: &str, values: &Value, roots: &Roots, plan: &mut Plan) -> Value {
    Value::dict(chart.children.iter().map(|child| {
        // The same map, not a copy: what a parent sets in its values for a child, the child sees.
        let mut inner = Value::dict([]);
        if let Value::Map(parent) = values
            && let Some(Value::Map(section)) = parent.get(child.name())
        {
            inner = Value::map_of(MapKind::SubchartValues, section.entries.borrow().clone());
            parent.set(child.name(), inner.clone());
        }
        (child.name(), collect(child, &format!("{path}/charts/{}", child.name()), false, &inner, roots, plan))
    }))
}

/// Adds the templates of a chart and its children, and returns what a parent sees of it in `.Subcharts`.
fn collect(chart: &Chart, path: &str, is_root: bool, values: &Value, roots: &Roots, plan: &mut Plan) -> Value {
    let subcharts = collect_children(chart, path, values, roots, plan);
    let dot = Value::map_of(
        MapKind::Any,
        [
            ("Capabilities", roots.capabilities.clone()),
            ("Chart", chart_value(chart, is_root)),
            ("Files", Value::object(Object::Files(chart.files.clone()))),
            ("Release", roots.release.clone()),
            ("Subcharts", subcharts),
            ("Values", values.clone()),
        ]
        .map(|(name, value)| (ByteString::from(name), value))
        .into(),
    );
    if let Value::Map(dot) = &dot {
        for (name, value) in &roots.extra {
            match (name.as_str(), dot.get("Chart")) {
                ("Chart", Some(Value::Map(chart))) => merge_fields(&chart, value),
                _ => dot.set(name.as_str(), value.clone()),
            }
        }
    }
    let base_path = format!("{path}/templates");
    for (name, text) in &chart.templates {
        let is_partial = name.rsplit('/').next().is_some_and(|base| base.starts_with('_'));
        // A library only lends definitions, and the notes of a subchart are nobody's.
        let is_foreign_notes = !is_root && name.ends_with("NOTES.txt");
        if (chart.is_library() && !is_partial) || is_foreign_notes {
            continue;
        }
        plan.templates.push(Template {
            path: format!("{path}/{name}"),
            text: text.clone(),
            base_path: base_path.clone(),
            dot: dot.clone(),
        });
    }
    dot
}

/// What stands in `crds/`, that of a parent before that of its subcharts.
fn definitions(chart: &Chart, path: &str, into: &mut Vec<(String, String)>) {
    let crds = chart.files.iter().filter(|(name, _)| is_crd(name));
    into.extend(
        crds.map(|(name, content)| (format!("{path}/{name}"), barbless_yaml::decode_lossy(content).into_owned())),
    );
    for child in &chart.children {
        definitions(child, &format!("{path}/charts/{}", child.name()), into);
    }
}

fn merge_fields(chart: &ValueMap, fields: &Value) {
    if let Value::Map(fields) = fields {
        fields.pairs().into_iter().for_each(|(name, value)| chart.set(name, value));
    }
}

/// `.Chart`: the fields of `Chart.yaml` under the names of Helm's Go structs.
fn chart_value(chart: &Chart, is_root: bool) -> Value {
    let Metadata { api_version, name, version, app_version, kind, kube_version, raw, dependencies, .. } =
        &chart.metadata;
    let text = |key: &str| Value::str(raw.get(key).map(load::sanitized).unwrap_or_default());
    let texts = |key: &str| {
        let items = raw.get(key).and_then(Json::as_array).cloned().unwrap_or_default();
        Value::list(items.iter().map(|item| Value::str(load::sanitized(item))).collect())
    };
    let annotations = match raw.get("annotations").and_then(Json::as_object) {
        Some(entries) => {
            let entries = entries.iter().map(|(k, v)| (ByteString::from(k.as_str()), Value::str(load::text_of(v))));
            Value::map_of(MapKind::Str, entries.collect())
        }
        None => Value::map_of(MapKind::NilStr, BTreeMap::new()),
    };
    let maintainers = raw.get("maintainers").and_then(Json::as_array).cloned().unwrap_or_default();
    let maintainers = maintainers.iter().map(|person| {
        let field = |key: &str| Value::str(person.get(key).map(load::sanitized).unwrap_or_default());
        Value::dict([("Name", field("name")), ("Email", field("email")), ("URL", field("url"))])
    });
    let dependencies = dependencies.iter().map(|dependency| {
        let Dependency { name, version, repository, condition, tags, alias, import_values, enabled } = dependency;
        Value::dict([
            ("Alias", Value::str(alias.as_str())),
            ("Condition", Value::str(condition.as_str())),
            ("Enabled", Value::Bool(*enabled)),
            ("ImportValues", Value::list(import_values.iter().map(Value::from_json).collect())),
            ("Name", Value::str(name.as_str())),
            ("Repository", Value::str(repository.as_str())),
            ("Tags", Value::list(tags.iter().map(|tag| Value::str(tag.as_str())).collect())),
            ("Version", Value::str(version.as_str())),
        ])
    });
    Value::dict([
        ("APIVersion", Value::str(api_version.as_str())),
        ("Annotations", annotations),
        ("AppVersion", Value::str(app_version.as_str())),
        ("Condition", text("condition")),
        ("Dependencies", Value::list(dependencies.collect())),
        ("Deprecated", Value::Bool(raw.get("deprecated") == Some(&Json::Bool(true)))),
        ("Description", text("description")),
        ("Home", text("home")),
        ("Icon", text("icon")),
        ("IsRoot", Value::Bool(is_root)),
        ("Keywords", texts("keywords")),
        ("KubeVersion", Value::str(kube_version.as_str())),
        ("Maintainers", Value::list(maintainers.collect())),
        ("Name", Value::str(name.as_str())),
        ("Sources", texts("sources")),
        ("Tags", text("tags")),
        ("Type", Value::str(kind.as_str())),
        ("Version", Value::str(version.as_str())),
    ])
}
