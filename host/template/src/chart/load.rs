//! Files to charts.

use std::{collections::BTreeMap, rc::Rc, sync::Arc};

use barbless_yaml::{
    budget::{DocumentBudget, memory_of},
    decode_lossy,
};
use serde_json::{Map, Value as Json};

use super::{Chart, Dependency, Loading, Metadata, archive, ignore::IgnoreRules};
use crate::{
    cache::ParseCache,
    error::{Error, Kind},
    funcs::semver::Version,
    limits::Limits,
    set, yaml,
};

/// Charts inside charts. Real ones go three levels deep.
const NESTING_MAX: usize = 10;

/// Files that are neither templates nor shown in `.Files`.
const NOT_FILES: &[&str] = &["Chart.yaml", "Chart.lock", "values.yaml", "values.schema.json"];
/// Shown in `.Files` only with `apiVersion: v1`.
const V1_FILES: &[&str] = &["requirements.yaml", "requirements.lock"];

/// File contents by path below a chart.
type ChartFiles<'f> = BTreeMap<&'f str, &'f [u8]>;

/// The defaults of a chart, by the text of `values.yaml` and the bounds on its nodes and memory.
static VALUES: ParseCache<(String, usize, u64), Json, 8> = ParseCache::new();
/// The files of a packed subchart, by its bytes and the bound on their number.
static ARCHIVES: ParseCache<(Vec<u8>, usize), BTreeMap<String, Vec<u8>>, 4> = ParseCache::new();

fn cached_values(path: &str, text: String, loading: &mut Loading<'_>) -> Result<Map<String, Json>, Error> {
    let limits = loading.limits;
    let values = VALUES.get_or_make((text, limits.document_nodes, limits.memory_bytes), |(text, ..)| {
        let values = Json::Object(read_values(path, text, limits)?);
        let bytes = text.len() + memory_of(&values);
        Ok::<_, Error>((values, bytes))
    })?;
    loading.spend(path, memory_of(&values))?;
    Ok(values.as_object().cloned().unwrap_or_default())
}

fn cached_archive(content: &[u8], limits: &Limits) -> Result<Arc<BTreeMap<String, Vec<u8>>>, String> {
    ARCHIVES.get_or_make((content.to_vec(), limits.templates), |_| {
        let files = archive::unpack(content, limits)?;
        let bytes = content.len() + unpacked_bytes(&files);
        Ok((files, bytes))
    })
}

fn unpacked_bytes(files: &BTreeMap<String, Vec<u8>>) -> usize {
    files.iter().map(|(path, it)| 2 * size_of::<(String, Vec<u8>)>() + path.len() + it.len()).sum()
}

pub(crate) fn is_crd(path: &str) -> bool {
    path.starts_with("crds/") && (path.ends_with(".yaml") || path.ends_with(".yml") || path.ends_with(".json"))
}

/// A scalar of `Chart.yaml` as text: versions that someone forgot to quote.
pub(super) fn text_of(value: &Json) -> String {
    match value {
        Json::String(text) => text.clone(),
        Json::Null => String::new(),
        Json::Number(number) => match number.as_i64() {
            Some(int) => int.to_string(),
            None => crate::gofmt::float(number.as_f64().unwrap_or(0.0)),
        },
        other => other.to_string(),
    }
}

/// A metadata string as Helm cleans it: whitespace becomes a space, unprintable characters are dropped.
pub(super) fn sanitized(value: &Json) -> String {
    text_of(value)
        .chars()
        .map(|c| if c.is_whitespace() { ' ' } else { c })
        .filter(|c| crate::gofmt::is_printable(*c))
        .collect()
}

pub(super) fn load(files: &BTreeMap<String, Vec<u8>>, loading: &mut Loading<'_>) -> Result<Chart, Error> {
    let rules = match files.get(".helmignore") {
        Some(text) => IgnoreRules::parse(&decode_lossy(text)).map_err(|e| Error::chart(".helmignore", e))?,
        None => IgnoreRules::default(),
    };
    let mut kept = borrowed(files);
    kept.retain(|path, _| !rules.ignores(path));
    load_at(&kept, "", loading, 0)
}

/// The charts in `charts/` of a package without a `Chart.yaml`. Other folders in there are ignored.
pub(super) fn package_subcharts(
    files: &BTreeMap<String, Vec<u8>>,
    loading: &mut Loading<'_>,
) -> Result<Vec<Chart>, Error> {
    let mut kept = borrowed(files);
    kept.retain(|path, _| {
        let folder = path.strip_prefix("charts/").and_then(|rest| rest.split_once('/'));
        folder.is_none_or(|(folder, _)| files.contains_key(&format!("charts/{folder}/Chart.yaml")))
    });
    subcharts(&kept, "", loading, 0)
}

fn borrowed(files: &BTreeMap<String, Vec<u8>>) -> ChartFiles<'_> {
    files.iter().map(|(path, content)| (path.as_str(), without_bom(content))).collect()
}

/// Helm drops the UTF-8 byte order mark of every file in a chart.
pub(crate) fn without_bom(content: &[u8]) -> &[u8] {
    content.strip_prefix("\u{feff}".as_bytes()).unwrap_or(content)
}

/// `prefix` is where the chart lies in the whole, for messages.
fn load_at(files: &ChartFiles<'_>, prefix: &str, loading: &mut Loading<'_>, depth: usize) -> Result<Chart, Error> {
    let at = |path: &str| format!("{prefix}{path}");
    let text = |path: &str| files.get(path).map(|content| decode_lossy(content));
    if depth > NESTING_MAX {
        return Err(Error::chart(prefix, format!("charts are nested deeper than {NESTING_MAX}")));
    }
    let Some(chart_yaml) = text("Chart.yaml") else {
        return Err(Error::chart(&at("Chart.yaml"), "Chart.yaml file is missing"));
    };
    let mut metadata = metadata(&fold_keys(read_map(&at("Chart.yaml"), &chart_yaml, loading)?), &at("Chart.yaml"))?;
    if let Some(text) = text("requirements.yaml") {
        let required = fold_keys(read_map(&at("requirements.yaml"), &text, loading)?);
        declare(&mut metadata, required.get("dependencies"), &at("requirements.yaml"))?;
    }
    let values = match text("values.yaml") {
        Some(text) => cached_values(&at("values.yaml"), text.into_owned(), loading)?,
        None => Map::new(),
    };
    let mut chart = Chart {
        metadata,
        values,
        schema: text("values.schema.json").map(Into::into),
        children: subcharts(files, prefix, loading, depth)?,
        ..Chart::default()
    };
    for (&path, &content) in files {
        let is_hidden = NOT_FILES.contains(&path)
            || (V1_FILES.contains(&path) && chart.metadata.api_version != "v1")
            || (path.starts_with("charts/") && !path.ends_with(".prov"));
        if path.starts_with("templates/") {
            chart.templates.push((path.into(), content.into()));
        } else if !is_hidden {
            chart.files.insert(path.into(), Rc::from(content));
        }
    }
    Ok(chart)
}

fn subcharts(
    files: &ChartFiles<'_>,
    prefix: &str,
    loading: &mut Loading<'_>,
    depth: usize,
) -> Result<Vec<Chart>, Error> {
    let mut archives = Vec::new();
    let mut below: BTreeMap<&str, ChartFiles<'_>> = BTreeMap::new();
    for (&path, &content) in files {
        let Some(rest) = path.strip_prefix("charts/").filter(|rest| !rest.starts_with(['_', '.'])) else { continue };
        if let Some((folder, inner)) = rest.split_once('/') {
            below.entry(folder).or_default().insert(inner, content);
        } else if rest.ends_with(".tgz") {
            let path = format!("{prefix}{path}");
            let unpacked = cached_archive(content, loading.limits).map_err(|e| Error::chart(&path, e))?;
            loading.spend(&path, unpacked_bytes(&unpacked))?;
            archives.push((rest, unpacked));
        }
    }
    below.extend(archives.iter().map(|(name, files)| (*name, borrowed(files))));
    below.iter().map(|(name, files)| load_at(files, &format!("{prefix}charts/{name}/"), loading, depth + 1)).collect()
}

/// Lowercases the field names of `Chart.yaml`, which Go's JSON decoder matches in any case.
fn fold_keys(fields: Map<String, Json>) -> Map<String, Json> {
    let fold = |(key, mut value): (String, Json)| {
        for item in value.as_array_mut().into_iter().flatten().filter_map(Json::as_object_mut) {
            *item = fold_keys(std::mem::take(item));
        }
        (key.to_ascii_lowercase(), value)
    };
    fields.into_iter().map(fold).collect()
}

fn read_map(path: &str, text: &str, loading: &mut Loading<'_>) -> Result<Map<String, Json>, Error> {
    read_map_at(path, text, 1, loading.limits, &mut loading.budget)
}

fn read_map_at(
    path: &str,
    text: &str,
    first_line: usize,
    limits: &Limits,
    budget: &mut DocumentBudget,
) -> Result<Map<String, Json>, Error> {
    match yaml::read(text, limits.document_nodes, budget) {
        Ok(Json::Object(map)) => Ok(map),
        Ok(Json::Null) => Ok(Map::new()),
        Ok(other) => Err(Error::chart(
            path,
            format!("cannot load {path}: it is of type {}, not a map", crate::json::kind(&other)),
        )),
        Err(yaml::ReadError { limit: Some(limit), .. }) => Err(Error::limit(path, limit)),
        Err(error) => {
            let message = format!("cannot load {path}: error converting YAML to JSON: {}", error.message);
            let line = first_line + error.line.max(1) - 1;
            let snippet = text.lines().nth(error.line.max(1) - 1).map(str::to_string);
            Err(Error { kind: Kind::Chart, line, column: error.column + 1, snippet, ..Error::chart(path, message) })
        }
    }
}

/// Values out of a file as Helm reads it: YAML 1.1, all numbers `float64`, of several documents later ones win.
///
/// # Errors
/// The file is not YAML, not a map, or larger than allowed.
pub fn read_values(path: &str, text: &str, limits: &Limits) -> Result<Map<String, Json>, Error> {
    let mut values = Map::new();
    let budget = &mut limits.values_budget();
    let (mut document, mut first_line) = (String::with_capacity(text.len()), 1);
    // As the YAML reader of apimachinery does: line by line, and the last line gets a line break.
    for (index, line) in text.lines().chain(["---"]).enumerate() {
        let Some(rest) = line.strip_prefix("---") else {
            document.extend([line, "\n"]);
            continue;
        };
        set::merge(&mut values, set::floats_of(read_map_at(path, &document, first_line, limits, budget)?));
        (document, first_line) = (format!("{}\n", rest.trim_start()), index + 1);
    }
    Ok(values)
}

fn metadata(raw: &Map<String, Json>, path: &str) -> Result<Metadata, Error> {
    let field = |key: &str| raw.get(key).map(sanitized).unwrap_or_default();
    let mut metadata = Metadata {
        api_version: field("apiversion"),
        name: field("name"),
        version: field("version"),
        app_version: field("appversion"),
        kind: field("type"),
        kube_version: field("kubeversion"),
        raw: raw.clone(),
        dependencies: Vec::new(),
        declares_dependencies: false,
    };
    let required = |name: &str, value: &str| match value.is_empty() {
        true => Err(Error::chart(path, format!("validation: chart.metadata.{name} is required"))),
        false => Ok(()),
    };
    if metadata.api_version.is_empty() {
        metadata.api_version = "v1".into();
    }
    required("name", &metadata.name)?;
    if metadata.name.contains('/') || metadata.name == "." || metadata.name == ".." {
        let name = crate::gofmt::quote(&metadata.name);
        return Err(Error::chart(path, format!("validation: chart.metadata.name {name} is invalid")));
    }
    required("version", &metadata.version)?;
    if Version::parse(&metadata.version).is_none() {
        let version = crate::gofmt::quote(&metadata.version);
        return Err(Error::chart(path, format!("validation: chart.metadata.version {version} is invalid"))
            .with_hint("a version is up to three numbers, such as 1.2.3 or 1.2.3-beta.1+build.5"));
    }
    if !matches!(metadata.kind.as_str(), "" | "application" | "library") {
        return Err(Error::chart(path, "validation: chart.metadata.type must be application or library"));
    }
    declare(&mut metadata, raw.get("dependencies"), path)?;
    Ok(metadata)
}

fn declare(metadata: &mut Metadata, list: Option<&Json>, path: &str) -> Result<(), Error> {
    let Some(Json::Array(items)) = list else { return Ok(()) };
    metadata.declares_dependencies = true;
    metadata.dependencies.clear();
    for item in items {
        let field = |key: &str| item.get(key).map(sanitized).unwrap_or_default();
        let list = |key: &str| item.get(key).and_then(Json::as_array).cloned().unwrap_or_default();
        if field("name").is_empty() {
            return Err(Error::chart(path, "validation: a dependency has no name"));
        }
        metadata.dependencies.push(Dependency {
            name: field("name"),
            version: field("version"),
            repository: field("repository"),
            condition: field("condition"),
            tags: list("tags").iter().map(text_of).collect(),
            alias: field("alias"),
            import_values: list("import-values"),
            enabled: false,
        });
    }
    Ok(())
}
