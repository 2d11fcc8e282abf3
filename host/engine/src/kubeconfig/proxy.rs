//! Chooses the proxy for an API server.

use axum::http::Uri;
use barbless_package::reason::Code;
use hyper_util::client::proxy::matcher::Matcher;

use crate::report::Report;

/// The proxy that the environment names for a server.
pub(super) fn of_environment(server: &Uri) -> Option<String> {
    let variable =
        |names: [&str; 2]| names.into_iter().find_map(|it| std::env::var(it).ok().filter(|it| !it.is_empty()));
    let proxy = variable(["HTTPS_PROXY", "https_proxy"])?;
    is_proxied(server, &variable(["NO_PROXY", "no_proxy"]).unwrap_or_default())
        .then(|| if proxy.contains("://") { proxy } else { format!("http://{proxy}") })
}

/// Parses the URL of a proxy. The error does not quote it: it may have a password.
pub(super) fn parse(url: &str) -> Result<Uri, Report> {
    // The client lets a SOCKS proxy resolve names in any case.
    let url = url.strip_prefix("socks5h://").map_or_else(|| url.to_owned(), |rest| format!("socks5://{rest}"));
    url.parse().ok().filter(|it: &Uri| matches!(it.scheme_str(), Some("http" | "https" | "socks5"))).ok_or_else(|| {
        Report::new(Code::BadKubeconfig.as_str(), "the proxy is not an http, https, socks5 or socks5h URL")
            .hint("check proxy-url in the kubeconfig, and HTTPS_PROXY")
    })
}

fn is_proxied(server: &Uri, no_proxy: &str) -> bool {
    // The matcher knows neither ports nor `*.`, and its `*` leaves out addresses.
    let port = format!(":{}", server.port_u16().unwrap_or(443));
    let entries = no_proxy.split(',').map(str::trim).map(|it| match it.strip_suffix(&port).unwrap_or(it) {
        "*" => "*,0.0.0.0/0,::/0",
        entry => entry.trim_start_matches('*').trim_matches(['[', ']']),
    });
    let excluded = Vec::from_iter(entries.chain(["localhost", "127.0.0.0/8", "::1"])).join(",");
    Matcher::builder().https("http://proxy").no(excluded).build_lossy().intercept(server).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_proxy_is_matched_against_the_server() {
        for (server, no_proxy, expected) in [
            ("https://api.example.com", "", true),
            ("https://api.example.com", "other.com,ple.com,", true),
            ("https://api.example.com", "a, example.com", false),
            ("https://api.example.com", "*.example.com", false),
            ("https://api.example.com:6443", "api.example.com:6443", false),
            ("https://api.example.com:6443", "api.example.com:443", true),
            ("https://10.1.2.3:6443", "10.0.0.0/8", false),
            ("https://10.1.2.3:6443", "10.2.0.0/16", true),
            ("https://10.1.2.3:6443", "*", false),
            ("https://[fd00::1]:6443", "[fd00::1]:6443", false),
            ("https://127.0.0.1:6443", "", false),
            ("https://localhost", "", false),
            ("http://api.example.com", "", false),
        ] {
            assert_eq!(is_proxied(&server.parse().unwrap(), no_proxy), expected, "{server} {no_proxy}");
        }
    }
}
