//! A user of the public Rust API of release 0.1.0. It must compile and pass without edits.
//!
//! Struct literals and matches are exhaustive on purpose: a new field or variant breaks callers.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use barbless_cluster::{Cluster, NewRevision};
use barbless_devcluster::DevCluster;
use barbless_domain::configuration::Configuration;
use barbless_domain::grant::{Permission, Scope, Verb};
use barbless_domain::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_domain::package::{Package, PackageSource};
use barbless_domain::release::{self, PlanInput, ReleaseAction, history::Action};
use barbless_health::Readiness;
use barbless_template::{Assigned, Capabilities, Files, Input, Limits, Lookup, Release};
use serde_json::{Map, Value, json};

struct EchoLookup;

impl Lookup for EchoLookup {
    fn lookup(&self, _api_version: &str, kind: &str, namespace: &str, name: &str) -> Result<Value, String> {
        Ok(json!({"path": format!("{kind}/{namespace}/{name}")}))
    }
}

#[test]
fn renders_a_chart() {
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {{ .Release.Name }}\ndata:\n  \
        word: {{ .Values.a }}{{ .Values.b }}\n  found: {{ (lookup `v1` `Pod` `shop` `db`).path }}\n";
    let files = Files(BTreeMap::from([
        ("Chart.yaml".into(), "{apiVersion: v2, name: web, version: 1.0.0}".into()),
        ("templates/config.yaml".into(), template.into()),
    ]));
    let mut values = barbless_template::read_values("values.yaml", "a: hel", &Limits::default()).unwrap();
    barbless_template::assign(&mut values, "b=lo", Assigned::Typed).unwrap();
    let input = Input {
        files: &files,
        values: Value::Object(values),
        whole_numbers_are_int64: false,
        roots: Map::new(),
        release: Release {
            name: "web".into(),
            namespace: "shop".into(),
            revision: 1,
            is_install: true,
            is_upgrade: false,
            service: "Helm".into(),
        },
        capabilities: Capabilities {
            kube_version: "v1.34.0".into(),
            api_versions: BTreeSet::new(),
            helm_version: "v4.2.0".into(),
        },
        now_unix_ms: 0,
        seed: [0; 32],
        skip_schema_validation: false,
        limits: Limits::default(),
        lookup: &EchoLookup,
        deadline: &|| false,
    };
    let rendered = barbless_template::render(&input).unwrap();
    assert_eq!(rendered.manifests[0].object["data"], json!({"word": "hello", "found": "Pod/shop/db"}));
    assert!(rendered.helm_output().contains("name: web\n"));
}

#[test]
fn loads_a_package_and_grants_its_permissions() {
    let package =
        Package::load(PackageSource::new().with("package.yaml", include_str!("package/package.yaml"))).unwrap();
    let configuration = Configuration::parse("operator.yaml", include_str!("operator.yaml")).unwrap();
    let grant = configuration.trust("local", "compat", "team-a").grant(&package.manifest.permissions);
    let expected = Permission {
        api_groups: vec![String::new()],
        kinds: vec!["ConfigMap".into()],
        verbs: vec![Verb::Watch, Verb::Apply],
        names: None,
        namespaces: None,
        cluster: false,
    };
    assert_eq!(grant.permissions, [expected]);
    assert_eq!(configuration.trust("local", "other", "shop").service_account.as_deref(), Some("deployer"));
    assert_eq!(Package::load(PackageSource::new()).unwrap_err()[0].reason, "ManifestMissing");
}

#[tokio::test]
async fn plans_and_records_a_release_and_checks_an_object() {
    let config = barbless_devcluster::Config {
        data_dir: None,
        controllers: true,
        ready_delay: Duration::ZERO,
        second: Duration::from_secs(1),
        rbac: false,
    };
    let server = DevCluster::start(config).await.unwrap();
    let cluster = Cluster::new(barbless::app::client_of(&server));
    let application = ApplicationId::new("default", "web").unwrap();
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "web"}});
    let input = PlanInput {
        application: &application,
        package: "web",
        action: ReleaseAction::Install,
        rendered: vec![release::Rendered { object: object.clone(), source: "config.yaml".into() }],
        definitions: Vec::new(),
        previous: &[],
        maintenance: false,
        skip_hooks: false,
    };
    let plan = release::plan(input, |_| Some(Scope::Namespaced), |_| false).unwrap();
    let revision = NewRevision {
        plan: &plan,
        action: Action::Install,
        package_version: "1.0.0",
        settings: &json!({}),
        notes: "",
        owner: "library",
        now: jiff::Timestamp::now(),
        rollback_of: None,
        set_aside: None,
        seed: None,
        patches: &Default::default(),
        take_over: false,
        kept_revisions: 3,
    };
    let record = cluster.begin_release(&application, revision).await.unwrap();
    let target =
        ObjectRef { gvk: Gvk::parse("v1", "ConfigMap").unwrap(), namespace: "default".into(), name: "web".into() };
    assert_eq!(record.inventory()[0].target, target);

    cluster.apply_object("library", "default", &object).await.unwrap();
    match barbless_health::readiness(&cluster.get(&target).await.unwrap().unwrap()) {
        Readiness::Ready => server.stop().await,
        Readiness::NotReady { reason } | Readiness::Failed { reason } => panic!("{reason}"),
    }
}

/// Compiles only while each struct can be built from exactly these fields.
macro_rules! constructible {
    ($($($path:ident)::+ { $($field:ident)* })*) => {
        $(const _: fn($($path)::+) -> $($path)::+ = |old| $($path)::+ { $($field: old.$field),* };)*
    };
}

constructible! {
    barbless_domain::grant::Grant { interfaces permissions operator_namespace }
    barbless_domain::grant::Denial { reason what why hint }
    barbless_domain::requirement::Platform { kubernetes_version deckhouse_version modules applications values }
    barbless_domain::requirement::Requirements { kubernetes deckhouse modules }
    barbless_domain::requirement::ModuleRequirements { mandatory conditional any_of none_of }
    barbless_domain::requirement::ModuleRequirement { name constraint }
    barbless_domain::package::Manifest {
        package_type name version stage category descriptions requirements editions disable permissions weight critical
    }
    barbless_domain::package::Package {
        manifest settings_schema conversions values_schema static_values images components bindings has_chart source
        digest
    }
    barbless_domain::package::Problem { reason file line column path message hint }
    barbless_domain::run::Instance { name namespace package_name package_version is_module }
    barbless_domain::run::RunInput { hook trigger attempt dry_run instance values settings snapshots now_unix_ms seed }
    barbless_domain::run::RunOutcome { end operations values log metrics reply usage }
    barbless_domain::run::RunRecord {
        id application hook trigger attempt component input_digest input started_unix_ms end returned log operations
        values metrics told usage
    }
    barbless_domain::release::InventoryItem { target keep shared transient propagation delete_dependencies }
    barbless_domain::release::ReleaseObject { target object source }
    barbless_domain::release::Plan {
        application package action definitions objects hooks steps previous prune kept digest notes
    }
    barbless_domain::event::Desired {
        generation version settings maintenance deleting skip_delete_hooks skip_hooks retry deletion_step rollback_to
        take_over field_conflicts refused resource_requests recorded
    }
    barbless_domain::event::Failure { reason message hint retry_after_ms }
    barbless_domain::event::Loaded { version hooks release installed }
    barbless_domain::event::Recorded { generation version installed updated suspension_step }
    barbless_domain::event::Rendered { digest released missing }
    barbless_domain::event::Released { revision version digest deployed maintenance set_aside }
    barbless_domain::hook::HookDeclaration { name bindings queue allow_failure rate_limit }
    barbless_domain::hook::KubernetesBinding {
        name api_version kind name_selector namespace_names namespace_labels label_selector field_selector filter
        execute_on_events execute_on_synchronization wait_for_synchronization keep_full_objects group
        include_snapshots_from
    }
    barbless_domain::hook::ScheduleBinding { name crontab }
    barbless_domain::limits::GuestLimits {
        cpu_ms wall_ms memory_bytes table_elements stack_bytes call_bytes host_calls handles log_bytes log_line_bytes
        operations operation_bytes operations_bytes values_bytes metric_series component_bytes component_functions
        compile_wall_ms compile_cpu_s compile_memory_bytes
    }
    barbless_domain::module::Module { name version weight critical requirements available in_bundle has_crds }
    barbless_domain::converge::Wish { enabled desired }
    barbless_domain::converge::Policy { backoff parallel_queues }
    barbless_domain::converge::Provided { modules values }
    barbless_domain::operation::Operation { target action subresource ignore_missing_object on_failure }
    barbless_domain::pipeline::Intervals { lifecycle hooks restoration }
    barbless_domain::status::Status {
        observed_generation summary conditions activity health current_version deletion_step tracking
    }
    barbless_cluster::WatchSpec { gvk namespace names labels fields }
    barbless_cluster::ReleaseOptions { manager ready may_see rules deadline cancel progress tracking }
    barbless_cluster::HelmRelease { records }
    barbless_template::Limits {
        steps output_bytes memory_bytes depth nesting collection_items string_bytes template_bytes templates regex_bytes
        document_nodes schema_checks lookups lookup_bytes
    }
    barbless_template::Manifest { source line object text }
    barbless_template::RenderedFile { path text }
    barbless_health::Limits { deadline memory_bytes }
    barbless_health::Health { status message }
    barbless_sandbox::Config { limits in_flight cache compiler tick pooling }
    barbless::plan::Wish {
        id package version bundles grants settings maintenance take_over resource_requests rules skip_helm_hooks
        show_secrets now cluster
    }
    barbless::build::Options { force target_dir search_path locked timeout }
    barbless::report::Report { code message place hint exit }
    barbless::operator::Config {
        namespace identity process lease_annotations https timing watch_namespace file packages modules data_dir listen
        install_crds health intervals run_records_bytes
    }
    barbless::driver::instance::Services { cluster sandbox library health runs notices metrics owner platform }
}
