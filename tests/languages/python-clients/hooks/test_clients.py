"""Unit tests of hooks, as docs/authoring/python.md describes them."""

import json
import urllib.error
import urllib.request

import clients
import pytest
from barbless import certificates, cluster, password_hashes
from barbless.testing import FakeHost, Response
from deckhouse import hook
from kubernetes import client, config


def secret(name, **metadata):
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, **metadata}}


def run(**settings):
    return hook.testrun(clients.main, config_values=settings, initial_values={"internal": {}}).values["internal"]


def test_the_client_reads_and_writes_the_objects_of_the_test():
    with FakeHost(cluster=[secret("a", labels={"role": "input"}), secret("b", resourceVersion="7")]) as host:
        assert run(action="write") == {"listed": ["b", "d"], "deleted": 404, "exists": 409, "stale": 409}
        assert cluster.get("v1", "Secret", "a")["metadata"]["labels"] == {"role": "input"}
    assert [it["name"] for it in host.operations] == ["a", "b", "b", "b", "d"]


def test_a_strategic_merge_patch_never_replaces_a_list():
    with FakeHost(cluster=[secret("a", finalizers=["example.com/a"])]) as host:
        config.load_incluster_config()
        with pytest.raises(client.ApiException, match="JSON patch"):
            client.CoreV1Api().patch_namespaced_secret("a", "default", {"metadata": {"finalizers": ["example.com/b"]}})
        client.CoreV1Api().delete_namespaced_secret("a", "default", dry_run="All")
    assert host.operations == []


def test_http_gets_the_responses_of_the_test():
    with FakeHost(http={"POST https://api.example.com/a?b=c": Response(201, b'{"pong": 1}')}) as host:
        assert run(action="post", url="https://api.example.com/a") == {"status": 201, "body": {"pong": 1}}
        with pytest.raises(urllib.error.URLError, match="no response for POST http://api.example.com:8080/"):
            urllib.request.urlopen("http://api.example.com:8080/", data=iter([b"in ", b"chunks"]))
    assert (json.loads(host.requests[0].body), host.requests[0].timeout) == ({"ping": 1}, 5)
    assert host.requests[1].body == b"in chunks"


def test_certificates_and_hashes_can_be_supplied():
    pair = {"certificate": "a certificate", "key": "a key"}
    supplied = {"ca": pair, "leaf": pair, "caBundle": "a bundle"}
    with FakeHost(certificates=supplied) as host:
        assert certificates.ensure(None, certificates.Spec("web")) == supplied
        assert password_hashes.verify("secret", password_hashes.ensure(None, "secret"))
    assert host.specs == [certificates.Spec("web")]
    with pytest.raises(RuntimeError, match="FakeHost"):
        cluster.list("v1", "Secret")
