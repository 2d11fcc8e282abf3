//! The login of `--username`, as the operator gets it.

use barbless_engine::report::Report;
use barbless_lifecycle::install::may_renew_login;
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};

use super::repository::MANAGER;
use super::{Request, ask, ask_if_allowed};
use crate::commands::debug::Session;

/// A login, and the Secret to store it in.
pub(super) struct Login {
    user: String,
    password: String,
    namespace: String,
    secret: String,
}

impl Login {
    /// Only a login from the flags is stored: one from a file may be personal.
    pub(super) fn given(request: &Request<'_>, secret: &str) -> Option<Self> {
        request.args.source.username.as_ref()?;
        let (user, password) = request.chart.origin.as_ref()?.credentials.clone()?;
        let namespace = request.args.connection.operator_namespace.clone();
        Some(Self { user, password, namespace, secret: secret.to_owned() })
    }

    /// `None` if the Secret of an existing repository has this login already, or is not for this command to change.
    pub(super) async fn renewal(
        session: &Session,
        request: &Request<'_>,
        repository: &Value,
        own_name: &str,
    ) -> Result<Option<Self>, Report> {
        let name = repository["registry"]["secretRef"]["name"].as_str();
        let Some(login) = name.and_then(|it| Self::given(request, it)) else { return Ok(None) };
        let wanted = login.object();
        let target = ObjectRef::of(&wanted).map_err(|it| Report::new(Code::BadCredentials.as_str(), it.to_string()))?;
        let is_due = match ask_if_allowed(session, session.cluster.get(&target)).await? {
            Some(Some(live)) => {
                live["data"] != wanted["data"] && may_renew_login(&live, &login.user, own_name, MANAGER)
            }
            Some(None) => login.secret == own_name,
            None => false,
        };
        Ok(is_due.then_some(login))
    }

    fn object(&self) -> Value {
        let [username, password] = [&self.user, &self.password].map(|it| BASE64_STANDARD.encode(it));
        json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": self.namespace, "name": self.secret},
            "data": {"username": username, "password": password},
        })
    }

    pub(super) fn place(&self) -> String {
        format!("Secret {}/{}", self.namespace, self.secret)
    }

    pub(super) async fn store(&self, session: &Session) -> Result<(), Report> {
        ask(session, session.cluster.apply_object(MANAGER, &self.namespace, &self.object())).await.map(drop)
    }
}
