//! Registries that do what a real one cannot be made to do.

use std::sync::{Arc, Mutex};

use axum::body::Body;
use axum::extract::Request;
use axum::http::StatusCode;
use axum::response::{IntoResponse as _, Redirect, Response};
use barbless_package::catalogue::repository::{Access, Credentials};
use reqwest::dns::Resolve as _;
use serde_json::{Value, json};

use super::source;
use crate::image::{Image, Part, Store as _, descriptor, digest};
use crate::reach::Reach;
use crate::registry::Registry;

/// Answers by URI and authorization; gives its address.
async fn serve(answer: impl Fn(&str, &str) -> Response + Clone + Send + Sync + 'static) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let router = axum::Router::new().fallback(move |request: Request| {
        let login = request.headers().get("authorization").map_or("", |it| it.to_str().unwrap());
        std::future::ready(answer(&request.uri().to_string(), login))
    });
    tokio::spawn(axum::serve(listener, router).into_future());
    address
}

fn client(host: &str) -> Registry {
    let credentials = Some(Credentials { user: "u".to_owned(), password: "p".to_owned() });
    Registry::new(Access { plain_http: true, credentials, ..Access::to(&format!("{host}/r")).unwrap() }).unwrap()
}

fn challenge(realm: &str) -> Response {
    (StatusCode::UNAUTHORIZED, [("www-authenticate", format!(r#"Bearer realm="{realm}",service="s""#))]).into_response()
}

#[tokio::test]
async fn a_token_is_fetched_once_and_goes_to_no_other_host() {
    let heard = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&heard);
    let other = serve(move |uri, login| {
        log.lock().unwrap().push(format!("{uri} {login}"));
        if uri == "/greedy" { challenge("http://127.0.0.1:1/") } else { r#"{"token": "t"}"#.into_response() }
    })
    .await;
    let host = serve(move |uri, login| match uri.rsplit('/').next().unwrap() {
        _ if login != "Bearer t" => challenge(&format!("http://{other}/token")),
        "list?n=1000" => {
            ([("link", format!(r#"<http://{other}/x?last=a>; rel="next""#))], r#"{"tags": ["a"]}"#).into_response()
        }
        "list?last=a" => r#"{"tags": ["b"]}"#.into_response(),
        tag => Redirect::temporary(&format!("http://{other}/{tag}")).into_response(),
    })
    .await;
    let registry = client(&host);
    assert_eq!(Vec::from_iter(registry.tags("p", 2, |_| true).await.unwrap()), ["a", "b"]);
    assert_eq!(registry.tags("p", 1, |_| true).await.unwrap_err().reason, "TooManyTags");
    registry.read("p", Part::Tag("store")).await.unwrap();
    assert_eq!(registry.read("p", Part::Tag("greedy")).await.unwrap_err().reason, "RegistryUnauthorized");
    assert_eq!(
        *heard.lock().unwrap(),
        ["/token?service=s&scope=repository%3Ar%2Fp%3Apull Basic dTpw", "/store ", "/greedy "]
    );
}

#[tokio::test]
async fn lies_and_endless_answers_are_refused() {
    let image = Image::of(&source("p", "1.0.0")).unwrap();
    let host = serve(move |uri, _| {
        let with = |key: &str, value: Value| {
            let mut manifest: Value = serde_json::from_slice(&image.manifest).unwrap();
            manifest["layers"][0][key] = value;
            manifest.to_string().into_response()
        };
        match uri.rsplit('/').next().unwrap() {
            "forged" => with("digest", digest(b"other").into()),
            "path" => with("digest", "sha256:../../x".into()),
            "short" => with("size", 1.into()),
            "long" => with("size", 100_000.into()),
            "huge" => with("size", (10_u64 << 30).into()),
            "negative" => with("size", (-1).into()),
            "xz" => with("mediaType", "application/vnd.oci.image.layer.v1.tar+xz".into()),
            os @ ("linux" | "plan9") => {
                let mut entry = descriptor(&image.media_type, &image.manifest);
                entry["platform"] = json!({"os": os, "architecture": "amd64"});
                json!({"schemaVersion": 2, "manifests": [entry]}).to_string().into_response()
            }
            "endless" => {
                Body::from_stream(futures::stream::repeat(Ok::<_, String>(vec![b' '; 65_536]))).into_response()
            }
            "circle" => Redirect::temporary(uri).into_response(),
            "inward" => Redirect::temporary("http://0.0.0.0:1/").into_response(),
            "realm" => challenge("http://0.0.0.0:1/"),
            "challenge" => challenge(&"x".repeat(40_000)),
            name => [&image.manifest, &image.blobs[0]]
                .into_iter()
                .find(|it| digest(it) == name)
                .unwrap_or(&image.blobs[1])
                .clone()
                .into_response(),
        }
    })
    .await;
    let registry = client(&host);
    let (image, _) = Image::read(&registry, "p", Part::Tag("linux")).await.unwrap();
    assert_eq!(image.unpack().await, Ok(source("p", "1.0.0")));
    for (tag, expected) in [
        ("forged", "does not match its digest"),
        ("path", "64 hexadecimal digits"),
        ("short", "exceeds 1 bytes"),
        ("long", "not 100000"),
        ("huge", "the limits are"),
        ("negative", "the limits are"),
        ("xz", "not tar, tar+gzip"),
        ("plan9", "no entry for linux/amd64"),
        ("endless", "exceeds 4194304 bytes"),
        ("circle", "too many redirects"),
        ("inward", "internal address"),
        ("realm", "internal address"),
        ("challenge", "too long"),
    ] {
        let message = Image::read(&registry, "p", Part::Tag(tag)).await.expect_err(tag).message;
        assert!(message.contains(expected), "{tag}: {message}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_registry_that_never_answers_is_given_up() {
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let failure = client(&silent.local_addr().unwrap().to_string()).read("p", Part::Tag("a")).await.unwrap_err();
    assert_eq!((failure.reason.as_str(), failure.retry_after_ms), ("RegistryUnavailable", Some(30_000)));
}

#[tokio::test]
async fn a_registry_leads_no_further_inward_than_it_is() {
    let reach = |registry: &str| Reach::new(registry.parse().unwrap());
    for (registry, target, followed) in [
        ("https://r.test", "https://203.0.113.7/blob", true),
        ("https://r.test", "http://r.test/blob", false),
        ("https://r.test", "https://10.0.0.1", false),
        ("https://r.test", "https://[::ffff:127.0.0.1]", false),
        ("https://r.test", "https://2130706433", false),
        ("http://10.0.0.2", "http://10.0.0.1", true),
        ("http://10.0.0.2", "http://127.0.0.1", false),
        ("http://127.0.0.1", "http://169.254.169.254", false),
        ("http://127.0.0.1", "file:///etc/passwd", false),
    ] {
        assert_eq!(
            reach(registry).objection(&target.parse().unwrap(), false).is_none(),
            followed,
            "{registry} {target}"
        );
    }
    for (registry, dialled) in [("https://r.test", false), ("https://localhost", true)] {
        assert_eq!(reach(registry).resolve("localhost".parse().unwrap()).await.is_ok(), dialled);
    }
}

#[tokio::test]
async fn a_page_of_tags_has_at_most_4_mib() {
    let page = |size: usize| {
        let tags = r#"{"tags": ["a"]}"#;
        serve(move |_, _| format!("{tags}{}", " ".repeat(size - tags.len())).into_response())
    };
    let registry = client(&page(4 << 20).await);
    assert_eq!(Vec::from_iter(registry.tags("p", 1, |_| true).await.unwrap()), ["a"]);
    let registry = client(&page((4 << 20) + 1).await);
    let message = registry.tags("p", 1, |_| true).await.unwrap_err().message;
    assert!(message.contains("exceeds 4194304 bytes"), "{message}");
}

#[tokio::test]
async fn a_busy_registry_is_retried_and_a_rate_limit_stops_all_requests() {
    let heard = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&heard);
    let host = serve(move |uri, _| {
        let mut log = log.lock().unwrap();
        log.push(uri.rsplit('/').next().unwrap().to_owned());
        match log.len() {
            1 => StatusCode::SERVICE_UNAVAILABLE.into_response(),
            3 => (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "3600")]).into_response(),
            _ => "{}".into_response(),
        }
    })
    .await;
    let registry = client(&host);
    assert_eq!(registry.read("p", Part::Tag("a")).await.unwrap(), b"{}");
    for tag in ["b", "c"] {
        let failure = registry.read("p", Part::Tag(tag)).await.unwrap_err();
        assert!(failure.message.contains("pause") && failure.retry_after_ms > Some(3_000_000), "{failure:?}");
    }
    assert_eq!(*heard.lock().unwrap(), ["a", "a", "b"]);
}

#[tokio::test]
async fn a_tag_is_downloaded_only_if_head_does_not_confirm_its_digest() {
    // The header of `named` differs from its body, which shows which of them was used.
    let host = serve(|uri, _| match uri.ends_with("named") {
        true => ([("docker-content-digest", digest(b"header"))], "body").into_response(),
        false => "body".into_response(),
    })
    .await;
    for (tag, content, expected) in [("named", "header", true), ("bare", "body", true), ("named", "other", false)] {
        assert_eq!(client(&host).has_digest("p", tag, &digest(content.as_bytes())).await, Ok(expected));
    }
}

#[tokio::test]
async fn a_first_push_uses_push_tokens_and_keeps_them_from_the_storage_host() {
    let uploads = Arc::new(Mutex::new(Vec::new()));
    let log = Arc::clone(&uploads);
    let other = serve(move |uri, login| match uri.starts_with("/token") {
        true => json!({"token": if uri.ends_with("push") { "t" } else { "none" }}).to_string().into_response(),
        false => {
            log.lock().unwrap().push((uri.starts_with("/store?id=1&digest=sha256"), login.to_owned()));
            StatusCode::CREATED.into_response()
        }
    })
    .await;
    let host = serve(move |uri, login| match uri {
        _ if login != "Bearer t" => challenge(&format!("http://{other}/token")),
        _ if uri.ends_with("/uploads/") => {
            (StatusCode::ACCEPTED, [("location", format!("http://{other}/store?id=1"))]).into_response()
        }
        _ if uri.ends_with("/manifests/new") => StatusCode::CREATED.into_response(),
        _ => (StatusCode::NOT_FOUND, r#"{"errors": [{"message": "no such project"}]}"#).into_response(),
    })
    .await;
    let (registry, image) =
        (Registry::for_push(client(&host).access).unwrap(), Image::of(&source("p", "1.0.0")).unwrap());
    assert_eq!(registry.read("p", Part::Tag("old")).await.unwrap_err().reason, "VersionNotFound");
    registry.upload("p", "new", &image).await.unwrap();
    assert_eq!(*uploads.lock().unwrap(), [(true, String::new()), (true, String::new())]);
    let failure = registry.upload("p", "old", &image).await.unwrap_err();
    assert!(failure.message.ends_with("404 Not Found: no such project"), "{failure:?}");
    assert!(failure.hint.unwrap().contains("HOST/PROJECT/PATH"));
}

#[tokio::test]
async fn a_self_signed_ca_certificate_is_trusted_only_as_given_and_for_its_name_and_dates() {
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    let certificate = |name: &str, last_year| {
        let (mut parameters, key) = (
            rcgen::CertificateParams::new([name.to_owned()]).unwrap(),
            rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
        );
        parameters.is_ca = rcgen::IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
        parameters.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        (parameters.self_signed(&key).unwrap(), key)
    };
    barbless_engine::tls::install_provider();
    for (name, last_year, is_given, expected) in [
        ("127.0.0.1", 4000, true, Ok(())),
        ("127.0.0.1", 4000, false, Err("CaUsedAsEndEntity")),
        ("other.test", 4000, true, Err("not valid for name")),
        ("127.0.0.1", 2000, true, Err("expired")),
    ] {
        let (served, key) = certificate(name, last_year);
        let key = rustls::pki_types::PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let config = rustls::ServerConfig::builder_with_provider(barbless_engine::tls::provider().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![served.der().clone()], key);
        let acceptor = tokio_rustls::TlsAcceptor::from(Arc::new(config.unwrap()));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let access = Access::to(&format!("{}/r", listener.local_addr().unwrap())).unwrap();
        tokio::spawn(async move {
            let mut stream = acceptor.accept(listener.accept().await?.0).await?;
            assert_ne!(stream.read(&mut [0; 4096]).await?, 0);
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n").await?;
            stream.shutdown().await
        });
        let ca = if is_given { served.pem() } else { certificate(name, last_year).0.pem() };
        let outcome = Registry::new(Access { ca, ..access }).unwrap().read("p", Part::Tag("a")).await;
        match (outcome, expected) {
            (Ok(_), Ok(())) => {}
            (Err(failure), Err(why)) => assert!(failure.message.contains(why), "{why}: {failure:?}"),
            other => panic!("{name} {last_year}: {other:?}"),
        }
    }
}

/// The clock is simulated.
#[tokio::test(start_paused = true)]
async fn a_download_that_trickles_and_an_upload_without_an_answer_end() {
    use std::time::Duration;
    let trickle = || {
        futures::stream::unfold((), async |()| {
            tokio::time::sleep(Duration::from_millis(100)).await;
            Some((Ok::<_, String>(" "), ()))
        })
    };
    // An idle runtime skips to the next timer, also while it waits for a socket.
    tokio::spawn(futures::StreamExt::count(trickle()));
    let host = serve(move |_, _| Body::from_stream(trickle()).into_response()).await;
    let message = client(&host).read("p", Part::Tag("a")).await.unwrap_err().message;
    assert!(message.ends_with("no complete response within 62s"), "{message}");

    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let registry = Registry::for_push(client(&silent.local_addr().unwrap().to_string()).access).unwrap();
    let message = registry.upload("p", "a", &Image::of(&source("p", "1.0.0")).unwrap()).await.unwrap_err().message;
    assert!(message.ends_with("no complete response within 300s"), "{message}");
}

#[tokio::test]
async fn an_identity_token_is_exchanged_with_a_post() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let realm = format!("http://{}/token", listener.local_addr().unwrap());
    let exchange = async |form: String| {
        let expected =
            "service=s&scope=repository%3Ar%2Fp%3Apull&grant_type=refresh_token&client_id=barbless&refresh_token=a%2Bb";
        json!({"access_token": if form == expected { "t" } else { "wrong" }}).to_string()
    };
    tokio::spawn(
        axum::serve(listener, axum::Router::new().route("/token", axum::routing::post(exchange))).into_future(),
    );
    let host = serve(move |_, login| if login == "Bearer t" { "{}".into_response() } else { challenge(&realm) }).await;
    let credentials = Some(Credentials { user: "<token>".to_owned(), password: "a+b".to_owned() });
    let registry = Registry::new(Access { credentials, ..client(&host).access }).unwrap();
    assert_eq!(registry.read("p", Part::Tag("a")).await.unwrap(), b"{}");
}
