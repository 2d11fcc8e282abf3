//! Which scenarios run in which pass.

/// The modules whose scenarios run in every pass, unless a table below excludes them.
pub(super) const SCENARIOS: &[&str] = &[
    "bad_packages::",
    "charts::",
    "deckhouse::",
    "fixtures::",
    "gitops::",
    "health::",
    "hooks::",
    "hostile::",
    "languages::javascript::the_operator_runs_scripts_from_a_folder",
    "life::",
    "limits::",
    "metrics::",
    "migration::",
    "modules::",
    "operator::",
    "plan::",
    "reference::",
    "release::",
    "restart::",
    "runs::",
    "safety::",
];

/// The scenarios that depend on how a real API server behaves: its admission, authorization, field ownership and controllers.
/// The part `real` repeats only these, and `real-all` every scenario.
pub(super) const NEED_A_REAL_SERVER: &[&str] = &[
    "charts::controllers::a_hook_leaves_the_fields_of_another_with_the_manager_that_they_once_shared",
    "charts::controllers::a_hook_takes_over_its_fields_from_the_manager_that_all_hooks_once_shared",
    "charts::controllers::per_object::a_finalizer_goes_with_its_declaration_also_from_an_adopted_object_and_without_the_permission",
    "charts::controllers::per_object::an_object_waits_for_each_controller_that_declares_its_finalizer",
    "charts::empty_volumes::a_claim_that_its_stateful_set_has_recreated_needs_approval::",
    "hooks::evictions::",
    "hooks::patches::",
    "hooks::pod_security::",
    "operator::admission::",
    "operator::election::",
    "operator::rbac::",
    "release::",
    "safety::pod_security::",
    "safety::policy::",
];

/// Tests that run on the development cluster only: a test or the beginning of its name, and why.
pub(super) const DEVCLUSTER_ONLY: &[(&str, &str)] = &[
    ("operator::shards::all_replicas_use_a_replaced_key", "its operators watch all namespaces"),
    (
        "operator::depends_on::another_namespace_needs_a_grant_and_may_be_in_another_shard",
        "its operators watch all namespaces",
    ),
    ("fixtures::a_run_becomes_a_case_that_passes", "is about what is kept of runs, not about the API"),
    ("charts::helm_flags::", "each program needs a cluster of its own"),
    (
        "charts::approvals::a_review_shows_what_has_changed_in_an_attachment",
        "its kubeconfig has no credentials for the operator",
    ),
    (
        "charts::approvals::a_review_counts_what_attachments_request_and_names_the_removed_ones_without_a_plan",
        "its kubeconfig has no credentials for the operator",
    ),
    (
        "charts::exact_plans::the_operator_changes_only_the_shown_fields_after_a_wait",
        "its kubeconfig has no credentials for the operator",
    ),
    (
        "charts::edited_passwords::the_plan_of_a_rollback_names_a_rotation_that_follows_it",
        "its kubeconfig has no credentials for the operator",
    ),
    ("modules::plan::", "its kubeconfig has no credentials for the operator"),
    ("reference::", "generates a page of the docs from the metrics"),
    (
        "release::hooks::a_failed_hook_says_how_its_pod_ended_but_not_what_it_said",
        "reads what a Pod has written, which only a kubelet has",
    ),
    (
        "charts::secrets::only_the_caller_sees_the_log_of_a_failed_migration::",
        "reads what a Pod has written, which only a kubelet has",
    ),
    (
        "charts::secrets::a_migration_that_is_deleted_can_ask_for_its_log_to_be_shown",
        "reads what a Pod has written, which only a kubelet has",
    ),
    (
        "release::load::two_hundred_objects_cost_what_they_must",
        "counts every write; where a server is slow there are signs of life of the operation beside",
    ),
    (
        "charts::approvals::a_field_that_an_older_crd_lacks_stops_the_command_if_it_matters",
        "changes the CRD, which all tests share",
    ),
    (
        "charts::whole_plans::an_approval_shows_what_it_loses_and_holds_only_for_that_plan",
        "its user has only a Role, and the plan of an approval needs a cluster-wide permission",
    ),
    ("operator::observability::", "are about what the process tells, not about the API"),
    ("operator::shards::commands_find_the_replica_of_a_namespace", "its operators watch all namespaces"),
    ("operator::shards::every_shard_learns_what_the_modules_provide", "its operators watch all namespaces"),
    (
        "safety::mistakes::a_static_list_does_not_disable_the_modules_of_a_forgotten_folder",
        "its operator watches all namespaces",
    ),
    (
        "safety::policy::a_cluster_wide_operator_refuses_applications_in_its_own_namespace",
        "its operator watches all namespaces",
    ),
    (
        "safety::neighbours::an_ordinary_chart_installs_upgrades_and_returns_to_its_pvcs_without_a_grant",
        "its autoscaler is never healthy without a metrics server",
    ),
    ("runs::", "are about what is kept of runs, not about the API"),
];

/// Tests that do not run under faults: a test or the beginning of its name, and why.
pub(super) const NOT_UNDER_FAULTS: &[(&str, &str)] = &[
    ("charts::requests::", "counts requests, which faults repeat"),
    (
        "hooks::bindings::a_rate_limit_collects_what_happens_meanwhile",
        "wants all that happened within five seconds; a watch that broke shows the rest later",
    ),
    ("hooks::patches::conflicts_are_repeated_and_not_for_ever", "counts the attempts at a conflict that it makes"),
    ("safety::renaming::a_rename_goes_on_after_a_crash_at_each_write", "lets one write of each process through"),
    ("charts::helm_flags::", "Helm does not retry"),
    ("hostile::", "spends its minute in the sandbox; what it asks of the API others ask, too"),
    ("operator::observability::", "count reconciliations, of which a fault makes more"),
    ("operator::packages::commits::every_order_has_the_same_result", "forbids failures, which faults cause"),
    ("operator::chart::", "is about rights, and asks the API past the faults"),
    ("operator::killed::", "have a fault of their own at every write"),
    ("operator::rbac::", "a review that fails counts as allowed, so the release would begin"),
    ("operator::requests::", "count requests, or act at a certain one"),
    ("operator::shards::processes::", "have faults of their own"),
    ("reference::", "generates a page of the docs from the metrics"),
    (
        "release::hooks::a_job_that_expires_after_it_succeeded_has_succeeded",
        "its Job is gone a millisecond after it ended: a watch that breaks in between never shows how",
    ),
    ("release::load::two_hundred_objects_cost_what_they_must", "counts every request"),
    (
        "release::recovery::of_two_upgrades_at_once_one_proceeds",
        "wants two at the same moment; a delay lets one begin after the other has ended",
    ),
];

/// Modules whose tests take turns on a real control plane, because each needs all of it. Among the others, they would fill
/// every thread with a test that waits.
pub(super) const CLUSTER_WIDE: &[&str] = &["modules::", "operator::packages::"];
