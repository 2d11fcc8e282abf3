use super::*;

fn patterns(texts: &[&str]) -> Vec<HostPattern> {
    texts.iter().map(|it| it.parse().unwrap()).collect()
}

fn to(host: &str, port: u16) -> Destination<'_> {
    Destination { host, port, is_default_port: port == 443 }
}

#[test]
fn a_host_must_be_both_requested_and_granted() {
    let grant = HttpGrant { hosts: patterns(&["*.example.com", "Other.test:8443", "[::1]:80"]), networks: Vec::new() };
    let requested = patterns(&["api.example.com", "api.example.com:444", "other.test:8443", "third.test", "[0::1]:80"]);
    let check = |host, port| grant.check_host(&requested, to(host, port));
    assert_eq!(
        [check("api.example.com", 443), check("other.test", 8443), check("[::1]", 80)],
        [Ok(()), Ok(()), Ok(())]
    );
    assert!(check("www.example.com", 443).unwrap_err().contains("package.yaml"));
    assert!(check("other.test", 443).unwrap_err().contains("package.yaml"));
    assert!(check("third.test", 443).unwrap_err().contains("not granted"));
    assert!(check("api.example.com", 444).unwrap_err().contains("api.example.com:444 is not granted"));
    assert!(HttpGrant::default().check_host(&requested, to("api.example.com", 443)).is_err());
}

#[test]
fn a_wildcard_matches_only_subdomains() {
    let pattern: HostPattern = "*.example.com".parse().unwrap();
    assert!(pattern.matches(to("a.b.example.com", 443)));
    for host in ["example.com", "badexample.com", "a.example.com.evil.test"] {
        assert!(!pattern.matches(to(host, 443)), "{host}");
    }
    for text in
        ["", "*", "*example.com", "a.*.com", "https://example.com", "example.com/path", "a:0x", "a:70000", "::1"]
    {
        assert!(text.parse::<HostPattern>().is_err(), "{text}");
    }
}

#[test]
fn internal_addresses_need_their_network() {
    assert!(INTERNAL_NETWORKS.iter().all(|it| it.parse::<IpNet>().is_ok()));
    let check = |grant: &HttpGrant, text: &str| grant.check_address(text.parse().unwrap()).is_ok();
    let none = HttpGrant::default();
    for public in ["1.1.1.1", "172.32.0.1", "100.128.0.1", "2606:4700::1111", "::ffff:8.8.8.8", "64:ff9b::808:808"] {
        assert!(check(&none, public), "{public}");
    }
    let internal = "0.0.0.0 127.0.0.1 10.1.2.3 172.16.0.1 192.168.1.1 169.254.169.254 100.100.100.200 224.0.0.1 \
        255.255.255.255 :: ::1 fe80::1 fd00:ec2::254 ff02::1 ::ffff:127.0.0.1 ::127.0.0.1 64:ff9b::a9fe:a9fe 2002:7f00:1::";
    for address in internal.split_whitespace() {
        assert!(!check(&none, address), "{address}");
    }
    let cluster = HttpGrant { hosts: Vec::new(), networks: vec!["10.96.0.0/12".to_owned().try_into().unwrap()] };
    assert!(check(&cluster, "10.96.0.10") && check(&cluster, "::ffff:10.96.0.10") && !check(&cluster, "10.0.0.1"));
}

#[test]
fn a_dry_run_only_reads_and_no_run_sets_connection_headers() {
    let request = |method: &str, header: &str| HttpRequest {
        method: method.to_owned(),
        url: String::new(),
        headers: vec![(header.to_owned(), "x".to_owned())],
        body: Vec::new(),
        timeout_ms: 0,
    };
    let allowed =
        |dry_run| METHODS.into_iter().filter(move |it| check_request(&request(it, "accept"), dry_run).is_ok());
    assert_eq!(Vec::from_iter(allowed(true)), ["GET", "HEAD"]);
    assert_eq!(allowed(false).count(), METHODS.len());
    assert!(check_request(&request("CONNECT", "accept"), false).is_err());
    assert!(check_request(&request("GET", "Host"), false).is_err());
}

#[test]
fn the_missing_grant_has_all_hosts_and_the_networks_that_need_no_lookup() {
    let grant = HttpGrant { hosts: patterns(&["*.example.com"]), networks: Vec::new() };
    let requested = patterns(&["api.example.com", "localhost:8443", "127.0.0.1:80", "vault.infra.svc"]);
    let text = MissingGrant::of_hosts(&grant, &requested, Some(to("[fd00::1]", 443))).to_string();
    let fields = "{httpHosts: ['localhost:8443', '127.0.0.1:80', 'vault.infra.svc', '[fd00::1]'], \
        httpNetworks: ['127.0.0.1/32', 'fd00::1/128']}";
    assert!(text.contains(fields) && text.contains("if vault.infra.svc has an internal address"), "{text}");
    assert!(MissingGrant::of_hosts(&grant, &requested[..1], Some(to("api.example.com", 443))).is_empty());
}
