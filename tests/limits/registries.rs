//! The limits of images, pulled from a registry that the test serves on the loopback interface.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::harness::{Folder, KIB, MANIFEST, MIB, Outcome, assert_limit, pad, tar};

const CONFIG: &[u8] = b"{}";

/// Responses by the last segment of the request path.
#[derive(Default)]
struct Registry(BTreeMap<String, Vec<u8>>);

impl Registry {
    fn respond(&mut self, name: &str, status: &str, body: &[u8]) {
        let head = format!("HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
        self.0.insert(name.to_owned(), [head.as_bytes(), body].concat());
    }

    fn blob(&mut self, media_type: &str, content: &[u8]) -> Value {
        let digest = format!("sha256:{}", hex::encode(Sha256::digest(content)));
        self.respond(&digest, "200 OK", content);
        json!({"mediaType": format!("application/vnd.oci.image.{media_type}"), "digest": digest, "size": content.len()})
    }

    /// Adds an image whose layers each have `package.yaml` and these files, and returns its manifest.
    fn image(&mut self, layers: usize, files: impl IntoIterator<Item = (String, Vec<u8>)>) -> Value {
        let layer = tar([("package.yaml".to_owned(), MANIFEST.into())].into_iter().chain(files));
        let layers = vec![self.blob("layer.v1.tar", &layer); layers];
        json!({"schemaVersion": 2, "config": self.blob("config.v1+json", CONFIG), "layers": layers})
    }

    fn pull(mut self, redirects: usize, manifest: &str) -> Outcome {
        let name = |hop: usize| if hop == 0 { "v1.0.0".to_owned() } else { format!("hop{hop}") };
        for hop in 0..redirects {
            self.respond(&name(hop), &format!("307 Temporary Redirect\r\nlocation: /{}", name(hop + 1)), b"");
        }
        self.respond(&name(redirects), "200 OK", manifest.as_bytes());
        self.respond("", "404 Not Found", b"");
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let server = std::thread::spawn(move || {
            for mut stream in listener.incoming().map(Result::unwrap) {
                let lines = BufReader::new(&stream).lines().map_while(Result::ok);
                let head = Vec::from_iter(lines.take_while(|line| !line.is_empty()));
                let Some(request) = head.first() else { return };
                let name = request.split(' ').nth(1).unwrap().rsplit('/').next().unwrap();
                // The client closes the connection when a response is too large.
                let _ = stream.write_all(self.0.get(name).unwrap_or(&self.0[""]));
            }
        });
        let reference = format!("{address}/packages/demo:v1.0.0");
        let outcome = Folder::empty().run(&["package", "pull", &reference, "--plain-http", "--output", "layout"]);
        // A connection without a request stops the server.
        drop(TcpStream::connect(address).unwrap());
        server.join().unwrap();
        outcome
    }
}

fn pull(layers: usize, files: impl IntoIterator<Item = (String, Vec<u8>)>) -> Outcome {
    let mut registry = Registry::default();
    let manifest = registry.image(layers, files);
    registry.pull(0, &manifest.to_string())
}

#[test]
fn layers() {
    assert_limit(32, &["BundleTooLarge", "33 layers"], |count| pull(count, []));
}

#[test]
fn image_size() {
    let pull = |size: usize| {
        let mut registry = Registry::default();
        let mut manifest = registry.image(1, []);
        manifest["layers"][0]["size"] = json!(size - CONFIG.len());
        registry.pull(0, &manifest.to_string())
    };
    // Within the limit, the layer is downloaded and turns out to be smaller than declared.
    pull(128 * MIB).assert_failure(&["SizeMismatch"]);
    pull(128 * MIB + 1).assert_failure(&["BundleTooLarge"]);
}

#[test]
fn manifest_size() {
    assert_limit(4 * MIB, &["exceeds 4194304 bytes"], |size| {
        let mut registry = Registry::default();
        let manifest = registry.image(1, []);
        registry.pull(0, &pad(&manifest.to_string(), size))
    });
}

#[test]
fn redirects() {
    assert_limit(5, &["too many redirects"], |count| {
        let mut registry = Registry::default();
        let manifest = registry.image(1, []);
        registry.pull(count, &manifest.to_string())
    });
}

#[test]
fn unpacked_files() {
    assert_limit(10_000, &["10000 files"], |count| {
        pull(1, (1..count).map(|index| (format!("files/{index}"), Vec::new())))
    });
}

#[test]
fn unpacked_folder_levels() {
    assert_limit(16, &["more than 16 folders"], |depth| pull(1, [("a/".repeat(depth) + "f", Vec::new())]));
}

#[test]
fn unpacked_file_size() {
    assert_limit(32 * MIB, &["is larger than"], |size| pull(1, [("file".to_owned(), vec![0; size])]));
}

#[test]
fn published_metadata() {
    let build = |size: usize| {
        let schema = json!({"type": "object", "description": "x".repeat(size)});
        Folder::application().file("openapi/settings.yaml", schema.to_string()).run(&[
            "package",
            "build",
            ".",
            "--output",
            "../layout",
        ])
    };
    // The manifest counts too.
    build(511 * KIB).assert_success();
    build(512 * KIB).assert_failure(&["MetadataTooLarge"]);
}
