//! Runs the commands that talk to an operator.

use serde_json::{Value, json};
use tokio_util::task::AbortOnDropHandle;

use super::{OperatorEnv, TestOperator, eventually};

pub(crate) const SECURE: &str = "--secure-listen=127.0.0.1:0";
const RBAC: &str = "apis/rbac.authorization.k8s.io/v1";

/// An [`OperatorEnv`] with a kubeconfig. The operator sees the user as a ServiceAccount that may inspect and run actions.
pub(crate) struct TestCli {
    pub(crate) env: OperatorEnv,
    _api: AbortOnDropHandle<()>,
}

impl TestCli {
    pub(crate) async fn new() -> Self {
        let env = OperatorEnv::new().await;
        let metadata = json!({"name": "user"});
        env.send("POST", "api/v1", "serviceaccounts", &json!({"metadata": metadata})).await.unwrap();
        let token = env.send("POST", "api/v1", "serviceaccounts/user/token", &json!({"spec": {}})).await.unwrap();
        std::fs::write(env.path("token"), token["status"]["token"].as_str().unwrap()).unwrap();
        let rule =
            json!({"apiGroups": ["deckhouse.io"], "resources": ["applications/inspect"], "verbs": ["get", "reveal"]});
        let actions =
            json!({"apiGroups": ["deckhouse.io"], "resources": ["applications/actions"], "verbs": ["create"]});
        let records = json!({"apiGroups": [""], "resources": ["secrets"], "verbs": ["list"]});
        env.send("POST", RBAC, "roles", &json!({"metadata": metadata, "rules": [rule, records, actions]}))
            .await
            .unwrap();
        let binding = json!({
            "metadata": metadata, "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "user"},
            "subjects": [{"kind": "ServiceAccount", "name": "user", "namespace": env.api.namespace()}],
        });
        env.send("POST", RBAC, "rolebindings", &binding).await.unwrap();
        Self { _api: env.serve(env.api.router()).await, env }
    }

    /// An operator with the inspect API. Its reviews are spared the faults: a caller gets them as errors.
    pub(crate) async fn operator(&self) -> TestOperator {
        self.env.operator_on(self.env.api.router(), &[SECURE]).await
    }

    pub(crate) fn program(&self) -> tokio::process::Command {
        let mut program = self.env.program();
        program.env("BARBLESS_OPERATOR_NAMESPACE", self.env.api.namespace());
        // A development cluster needs no credentials.
        if self.env.api.is_real() {
            program.env("BARBLESS_OPERATOR_TOKEN_FILE", self.env.path("token"));
        }
        program
    }

    pub(crate) async fn run(&self, line: &str) -> (i32, String) {
        outcome(&mut self.program(), line).await
    }

    /// Waits until a command succeeds and prints all of this.
    pub(crate) async fn shows(&self, line: &str, parts: &[&str]) -> String {
        eventually(&format!("`{line}` to show {parts:?}"), async || match self.run(line).await {
            (0, text) if parts.iter().all(|part| text.contains(part)) => Ok(text),
            (_, text) => Err(text),
        })
        .await
    }

    pub(crate) async fn json(&self, line: &str, parts: &[&str]) -> Value {
        serde_json::from_str(&self.shows(&format!("{line} -o json"), parts).await).unwrap()
    }
}

/// The exit code, with the output or else the error.
pub(crate) async fn outcome(program: &mut tokio::process::Command, line: &str) -> (i32, String) {
    let output = program.args(line.split_whitespace()).output().await.unwrap();
    let text = if output.status.success() { output.stdout } else { output.stderr };
    (output.status.code().unwrap(), String::from_utf8(text).unwrap())
}
