//! The stable paths of this crate whose items are defined elsewhere. Add to this file; never remove from it.

/// Runs a command, and creates sandboxes and clients.
pub mod app {
    pub use barbless_engine::setup::{client_by, default_cache, sandbox, sandbox_with};

    pub use crate::commands::{compile_component, run};
    pub use crate::local_cluster::client_of;
}

/// Reads a package from a folder.
pub mod bundle {
    pub use barbless_engine::bundle::{Folder, read, read_bounded};

    /// Reads a folder of modules.
    pub mod platform {
        pub use barbless_engine::bundle::platform::{Folder, read};
    }
}

/// Fetches packages from folders, OCI layouts and registries.
pub mod catalogue {
    pub use barbless_catalog::{Catalogue, LOCAL};
}

/// Inspects applications and modules.
pub mod debug {
    /// The inspect API.
    pub mod api {
        pub use barbless_operator::inspect_api::router;
    }
}

/// `barbless dev`
pub mod dev {
    pub use crate::commands::dev::run;
}

/// Reconciles one application.
pub mod driver {
    pub use barbless_engine::reconciler::{Handle, Instance, Library, Services, now, start};
    pub use barbless_engine::state::State;

    /// What a reconciler is started with.
    pub mod instance {
        pub use barbless_engine::bundle::Bundles;
        pub use barbless_engine::reconciler::{Grants, Instance, Services};
    }

    /// The state of an application.
    pub mod shown {
        pub use barbless_engine::state::State;
    }
}

/// Health checks.
pub mod health {
    pub use barbless_engine::health::Assessor;
}

/// The operator's HTTPS server.
pub mod https {
    pub use barbless_operator::server::{
        ADDRESS_ANNOTATION, ClientCertificates, PORT_ANNOTATION, SERVER_NAME, Server, Serving, TUNNEL_PATH,
        TUNNEL_PROTOCOL,
    };

    /// TLS configuration.
    pub mod tls {
        pub use barbless_operator::server::tls::roots;
    }
}

/// Prometheus metrics.
pub mod metrics {
    pub use barbless_engine::metrics::{Metrics, Process};
}

/// The modules and global hooks of an operator.
pub mod modules {
    pub use barbless_operator::modules::Modules;
}

/// Progress notifications.
pub mod notice {
    pub use barbless_engine::progress::{Notice, Notices};
}

/// `barbless operator`
pub mod operator {
    pub use barbless_operator::config::Config;
    pub use barbless_operator::controller::Operator;
    pub use barbless_operator::fleet::Fleet;
    pub use barbless_operator::shared::{LEASE, Shared};

    pub use crate::commands::operator::command;

    /// The admission webhook.
    pub mod admission {
        pub use barbless_operator::admission::{PATH, router};
    }
}

/// `barbless plan`
pub mod plan {
    pub use barbless_engine::difference::Difference;
    pub use barbless_engine::review::Review;
    pub use barbless_engine::review::{
        Change, Document, FieldPart, HookLater, HookPart, ObjectPart, OperationPart, ProblemPart, StepPart, Summary,
    };

    pub use crate::commands::plan::foresee_review;
    pub use crate::commands::plan::{PlanRequest, PlanRequest as Wish, command, foresee};
}

/// Errors for users, and exit codes.
pub mod report {
    pub use barbless_engine::report::{Exit, Report, chain};
}

/// Run records.
pub mod runs {
    pub use barbless_engine::run_store::{Archive, Inputs, RunLog, RunsError};
}
