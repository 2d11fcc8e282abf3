//! What an attribute says, after it was checked.

/// A hook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Declaration {
    pub(crate) name: String,
    pub(crate) bindings: Vec<Binding>,
    pub(crate) queue: String,
    pub(crate) allow_failure: bool,
    pub(crate) rate_limit: Option<RateLimit>,
    /// By index of the binding.
    pub(crate) options: Vec<(usize, BindingOptions)>,
    pub(crate) controller: Option<Controller>,
}

/// What the options `for_each`, `owned` and `finalizer` say. It names kubernetes bindings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Controller {
    pub(crate) binding: String,
    pub(crate) owns: Vec<String>,
    pub(crate) finalizer: Option<String>,
}

/// What a schedule or kubernetes binding does not take from its hook.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct BindingOptions {
    pub(crate) queue: Option<String>,
    pub(crate) allow_failure: Option<bool>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RateLimit {
    pub(crate) min_interval_ms: u64,
    pub(crate) burst: u32,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Binding {
    Lifecycle(Lifecycle, i32),
    Schedule {
        name: String,
        crontab: String,
    },
    Kubernetes(Box<Kubernetes>),
    Validating(Box<Admission>),
    Mutating(Box<Admission>),
    Conversion(Conversion),
    Readiness {
        period_seconds: u32,
    },
    Action(Action),
    /// With the path of its function.
    FromSettings(Source),
}

/// Rust code from the attribute, with its spans.
#[derive(Debug, Clone)]
pub(crate) struct Source(pub(crate) proc_macro2::TokenStream);

impl PartialEq for Source {
    fn eq(&self, other: &Self) -> bool {
        self.0.to_string() == other.0.to_string()
    }
}

impl Eq for Source {}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Action {
    pub(crate) name: String,
    pub(crate) description: String,
    /// An expression with the text of the schema.
    pub(crate) parameters: Option<Source>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Admission {
    pub(crate) name: String,
    pub(crate) rules: Vec<Rule>,
    pub(crate) ignore_failure: bool,
    pub(crate) timeout_seconds: u32,
    pub(crate) labels: Option<Labels>,
    pub(crate) namespace_labels: Option<Labels>,
    pub(crate) conditions: Vec<(String, String)>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Rule {
    pub(crate) group: String,
    pub(crate) version: String,
    pub(crate) resources: Vec<String>,
    pub(crate) operations: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Conversion {
    pub(crate) name: String,
    pub(crate) crd: String,
    pub(crate) steps: Vec<(String, String)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Lifecycle {
    OnStartup,
    BeforeHelm,
    AfterRender,
    BeforeApply,
    OnFailure,
    AfterHelm,
    BeforeDeleteHelm,
    AfterDeleteHelm,
    BeforeAll,
    AfterAll,
}

impl Lifecycle {
    /// The word in the attribute.
    pub(crate) fn parse(word: &str) -> Option<Self> {
        Some(match word {
            "on_startup" => Self::OnStartup,
            "before_helm" => Self::BeforeHelm,
            "after_render" => Self::AfterRender,
            "before_apply" => Self::BeforeApply,
            "on_failure" => Self::OnFailure,
            "after_helm" => Self::AfterHelm,
            "before_delete_helm" => Self::BeforeDeleteHelm,
            "after_delete_helm" => Self::AfterDeleteHelm,
            "before_all" => Self::BeforeAll,
            "after_all" => Self::AfterAll,
            _ => return None,
        })
    }

    /// The variant of the generated type.
    pub(crate) fn variant(self) -> &'static str {
        match self {
            Self::OnStartup => "OnStartup",
            Self::BeforeHelm => "BeforeHelm",
            Self::AfterRender => "AfterRender",
            Self::BeforeApply => "BeforeApply",
            Self::OnFailure => "OnFailure",
            Self::AfterHelm => "AfterHelm",
            Self::BeforeDeleteHelm => "BeforeDeleteHelm",
            Self::AfterDeleteHelm => "AfterDeleteHelm",
            Self::BeforeAll => "BeforeAll",
            Self::AfterAll => "AfterAll",
        }
    }

    /// The word of the contract.
    pub(crate) fn wit(self) -> &'static str {
        match self {
            Self::OnStartup => "on-startup",
            Self::BeforeHelm => "before-helm",
            Self::AfterRender => "after-render",
            Self::BeforeApply => "before-apply",
            Self::OnFailure => "on-failure",
            Self::AfterHelm => "after-helm",
            Self::BeforeDeleteHelm => "before-delete-helm",
            Self::AfterDeleteHelm => "after-delete-helm",
            Self::BeforeAll => "before-all",
            Self::AfterAll => "after-all",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Kubernetes {
    pub(crate) name: String,
    pub(crate) api_version: String,
    pub(crate) kind: String,
    /// The k8s-openapi type that has the API version and the kind.
    pub(crate) resource: Option<Source>,
    pub(crate) names: Vec<String>,
    pub(crate) labels: Option<Labels>,
    pub(crate) fields: Vec<FieldRequirement>,
    pub(crate) projection: Projection,
    pub(crate) events: Vec<Event>,
    pub(crate) synchronization: bool,
    pub(crate) wait: bool,
    pub(crate) keep_full_objects: bool,
    pub(crate) group: Option<String>,
    pub(crate) include_snapshots_from: Vec<String>,
    pub(crate) namespaces: Vec<String>,
    pub(crate) namespace_labels: Option<Labels>,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Labels {
    pub(crate) equal: Vec<(String, String)>,
    pub(crate) expressions: Vec<LabelRequirement>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LabelRequirement {
    pub(crate) key: String,
    pub(crate) operator: LabelOperator,
    pub(crate) values: Vec<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LabelOperator {
    In,
    NotIn,
    Exists,
    DoesNotExist,
}

impl LabelOperator {
    pub(crate) fn variant(self) -> &'static str {
        match self {
            Self::In => "In",
            Self::NotIn => "NotIn",
            Self::Exists => "Exists",
            Self::DoesNotExist => "DoesNotExist",
        }
    }

    pub(crate) fn wit(self) -> &'static str {
        match self {
            Self::In => "in",
            Self::NotIn => "not-in",
            Self::Exists => "exists",
            Self::DoesNotExist => "does-not-exist",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FieldRequirement {
    pub(crate) field: String,
    pub(crate) equals: bool,
    pub(crate) value: String,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Projection {
    Whole,
    Fields(Vec<String>),
    Jq(String),
    Component,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    Added,
    Modified,
    Deleted,
}

impl Event {
    pub(crate) const ALL: [Self; 3] = [Self::Added, Self::Modified, Self::Deleted];

    pub(crate) fn variant(self) -> &'static str {
        match self {
            Self::Added => "Added",
            Self::Modified => "Modified",
            Self::Deleted => "Deleted",
        }
    }

    pub(crate) fn wit(self) -> &'static str {
        match self {
            Self::Added => "added",
            Self::Modified => "modified",
            Self::Deleted => "deleted",
        }
    }
}
