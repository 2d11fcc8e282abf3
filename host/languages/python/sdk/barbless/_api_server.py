"""Answers the requests of Kubernetes clients inside the hook: discovery and routing."""

from __future__ import annotations

import json
import re
from urllib.parse import parse_qsl, unquote, urlsplit

from . import Error, Forbidden, KindNotServed
from ._host import Key, Kind, Object, Request, Response, current
from ._objects import Call, Failure, unsupported

_VERBS = ["create", "delete", "deletecollection", "get", "list", "patch", "update"]
_VERSION_FIELDS = "buildDate compiler gitCommit gitTreeState gitVersion goVersion major minor platform".split()


def serve(request: Request) -> Response:
    try:
        code, result = 201 if request.method == "POST" else 200, _route(request)
    except (Error, Failure, ValueError) as error:
        if isinstance(error, Failure):
            code, reason = error.code, error.reason
        elif isinstance(error, Error):
            known = {Forbidden: (403, "Forbidden"), KindNotServed: (404, "NotFound")}
            code, reason = known.get(type(error), (500, "InternalError"))
        else:
            code, reason = 400, "BadRequest"
        result = {"apiVersion": "v1", "kind": "Status", "status": "Failure"}
        result.update(code=code, reason=reason, message=str(error))
    return Response(code, json.dumps(result).encode(), [("content-type", "application/json")])


def _kinds(api_version: str) -> list[Kind]:
    host = current()
    if api_version not in host.served:
        host.served[api_version] = host.kinds(api_version)
    return host.served[api_version]


def _not_served(what: str) -> Failure:
    return Failure(404, "NotFound", f"the server does not serve {what}")


def _priority(version: str) -> tuple[int, int, int]:
    """https://kubernetes.io/docs/tasks/extend-kubernetes/custom-resources/custom-resource-definition-versioning/"""
    parts = re.fullmatch(r"v(\d+)(?:(alpha|beta)(\d+))?", version)
    return ([None, "beta", "alpha"].index(parts[2]), -int(parts[1]), -int(parts[3] or 0)) if parts else (3, 0, 0)


def _groups() -> Object:
    by_group: dict[str, list[str]] = {}
    for group, _, version in (it.partition("/") for it in current().api_versions() if "/" in it):
        by_group.setdefault(group, []).append(version)
    groups = []
    for group, names in by_group.items():
        versions = [{"groupVersion": f"{group}/{it}", "version": it} for it in sorted(names, key=_priority)]
        groups.append({"name": group, "versions": versions, "preferredVersion": versions[0]})
    return {"apiVersion": "v1", "kind": "APIGroupList", "groups": groups}


def _resources(api_version: str) -> Object:
    resources = [
        {"name": plural, "singularName": name.lower(), "kind": name, "namespaced": namespaced, "verbs": _VERBS}
        for name, plural, namespaced in _kinds(api_version)
    ]
    if not resources:
        raise _not_served(api_version)
    return {"kind": "APIResourceList", "groupVersion": api_version, "resources": resources}


def _route(request: Request) -> Object:
    url = urlsplit(request.url)
    path = [unquote(it) for it in url.path.strip("/").split("/")]
    if path == ["version"]:
        # The dynamic client needs a response. A hook finds the version in its values.
        return dict.fromkeys(_VERSION_FIELDS, "")
    if path == ["api"]:
        return {"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs": []}
    if path == ["apis"]:
        return _groups()
    length = {"api": 2, "apis": 3}.get(path[0])
    if length is None or len(path) < length:
        raise unsupported(f"a hook can request only objects and discovery, not {url.path}")
    api_version, path, namespace = "/".join(path[1:length]), path[length:], ""
    if not path:
        return _resources(api_version)
    if len(path) > 2 and path[0] == "namespaces" and not (api_version == "v1" and path[2] in ("status", "finalize")):
        namespace, path = path[1], path[2:]
    plural, name, subresource = [*path, "", ""][:3]
    # Only a list spans namespaces. The host would read a missing namespace as the application's own.
    is_list = request.method == "GET" and not name
    for kind in _kinds(api_version):
        if kind.plural == plural and (kind.namespaced == bool(namespace) or (kind.namespaced and is_list)):
            key = Key(api_version, kind.name, namespace, name)
            return Call(request, key, subresource, dict(parse_qsl(url.query))).serve()
    raise _not_served(url.path)
