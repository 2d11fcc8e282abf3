//! A URL that the user of a command has typed. As in Helm, it may have a login and a query.

use barbless_package::catalogue::repository::Credentials;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use reqwest::Url;

/// It has no `Debug`, because the login and the query are secret.
pub struct TypedUrl {
    /// Without the login, the query and the fragment, so it can be shown.
    pub public: Url,
    pub credentials: Option<Credentials>,
    pub query: Option<String>,
}

impl TypedUrl {
    /// The error does not quote the text.
    pub fn parse(text: &str) -> Result<Self, Failure> {
        let invalid = |why: &str| {
            Code::BadAddress.failure(format!("the URL is not valid: {why}")).hint("write http[s]://HOST[:PORT][/PATH]")
        };
        let mut public = Url::parse(text).map_err(|error| invalid(&error.to_string()))?;
        let credentials = (!public.username().is_empty() || public.password().is_some()).then(|| Credentials {
            user: decoded(public.username()),
            password: decoded(public.password().unwrap_or_default()),
        });
        let query = public.query().map(str::to_owned);
        public.set_username("").and_then(|()| public.set_password(None)).map_err(|()| invalid("it has no host"))?;
        public.set_query(None);
        public.set_fragment(None);
        Ok(Self { public, credentials, query })
    }

    /// With the query, and without the login.
    pub fn with_query(&self) -> Url {
        let mut url = self.public.clone();
        url.set_query(self.query.as_deref());
        url
    }
}

fn decoded(text: &str) -> String {
    let form = format!("text={}", text.replace('+', "%2B").replace('&', "%26"));
    let pairs: Vec<(String, String)> = serde_urlencoded::from_str(&form).unwrap_or_default();
    pairs.into_iter().next().map(|(_, text)| text).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_login_and_the_query_are_kept_apart_from_what_can_be_shown() {
        let url = TypedUrl::parse("https://ci%40shop:a+b&c%2Fd@example.com/charts?sig=x/y#top").unwrap();
        assert_eq!(url.public.as_str(), "https://example.com/charts");
        assert_eq!(url.with_query().as_str(), "https://example.com/charts?sig=x/y");
        let Credentials { user, password } = url.credentials.unwrap();
        assert_eq!([user, password], ["ci@shop", "a+b&c/d"]);
    }
}
