//! What `wit-bindgen` makes of the contract in `wit/`.
//!
//! The types compile everywhere; the functions exist only in a component, so the rest of the crate reaches them through
//! `host`, which has a second implementation for tests. Nothing here is meant to be used directly.

#![allow(missing_docs, unsafe_code, unreachable_pub, clippy::all, reason = "generated from wit/")]

// Native bindings export a symbol for each world. The unit tests also link this crate as a dependency, so theirs need other names.
macro_rules! generate {
    ({ $($options:tt)* }) => {
        #[cfg(not(test))]
        wit_bindgen::generate!({ $($options)* });
        #[cfg(test)]
        wit_bindgen::generate!({ type_section_suffix: "-test", $($options)* });
    };
}

/// The world of a component with hooks.
pub mod hooks {
    generate!({
        path: "wit",
        world: "hook-component",
        pub_export_macro: true,
        export_macro_name: "export_hooks",
        default_bindings_module: "barbless_sdk::bindings::hooks",
        additional_derives: [PartialEq, Eq],
        generate_all,
    });
}

/// The imports that reach outside the run. A component imports only those that it calls.
pub mod external {
    generate!({ path: "wit", world: "external", additional_derives: [PartialEq, Eq], generate_all });
}

/// The inputs that the host looks up on request.
pub mod run_inputs {
    generate!({ path: "wit", world: "run-inputs", generate_all });
}

/// What a component with controllers adds.
pub mod controllers {
    generate!({
        path: "wit",
        world: "controller-component",
        pub_export_macro: true,
        export_macro_name: "export_controllers",
        default_bindings_module: "barbless_sdk::bindings::controllers",
        additional_derives: [PartialEq, Eq],
        with: { "barbless:hooks/patch-collector@0.2.2": crate::bindings::hooks::barbless::hooks::patch_collector },
    });
}

/// The world of a component that judges settings.
pub mod settings_checker {
    generate!({
        path: "wit",
        world: "settings-checker",
        pub_export_macro: true,
        export_macro_name: "export_settings_checker",
        default_bindings_module: "barbless_sdk::bindings::settings_checker",
        additional_derives: [PartialEq, Eq],
        with: {
            "barbless:hooks/instance@0.2.2": crate::bindings::hooks::barbless::hooks::instance,
            "barbless:hooks/log@0.2.2": crate::bindings::hooks::barbless::hooks::log,
        },
    });
}

/// The world of a component that decides whether its module runs.
pub mod enabled_checker {
    generate!({
        path: "wit",
        world: "enabled-checker",
        pub_export_macro: true,
        export_macro_name: "export_enabled_checker",
        default_bindings_module: "barbless_sdk::bindings::enabled_checker",
        additional_derives: [PartialEq, Eq],
        with: {
            "barbless:hooks/instance@0.2.2": crate::bindings::hooks::barbless::hooks::instance,
            "barbless:hooks/log@0.2.2": crate::bindings::hooks::barbless::hooks::log,
        },
    });
}

/// The world of a component that projects objects.
pub mod object_filter {
    generate!({
        path: "wit",
        world: "object-filter",
        pub_export_macro: true,
        export_macro_name: "export_object_filter",
        default_bindings_module: "barbless_sdk::bindings::object_filter",
        additional_derives: [PartialEq, Eq],
        with: { "barbless:hooks/log@0.2.2": crate::bindings::hooks::barbless::hooks::log },
    });
}

/// The world of a component that judges the health of objects.
pub mod health_assessor {
    generate!({
        path: "wit",
        world: "health-assessor",
        pub_export_macro: true,
        export_macro_name: "export_health_assessor",
        default_bindings_module: "barbless_sdk::bindings::health_assessor",
        additional_derives: [PartialEq, Eq],
        with: { "barbless:hooks/log@0.2.2": crate::bindings::hooks::barbless::hooks::log },
    });
}
