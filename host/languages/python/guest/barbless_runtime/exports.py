"""`process-hooks` and `check-settings`: translates between their records and the files of addon-operator."""

import base64
import contextlib
import functools
import io
import json
import os
import sys
from typing import Any

from barbless import SettingsRejected, _host, _network, _patches

from . import contexts, files, importer
from .bindings import check_settings, exports, log, process_hooks
from .host import SandboxHost
from .program import Program, attempt

# In the order of the fields of the response. The last two share one field.
OUTPUTS = [
    "KUBERNETES_PATCH_PATH",
    "VALUES_JSON_PATCH_PATH",
    "CONFIG_VALUES_JSON_PATCH_PATH",
    "METRICS_PATH",
    "VALIDATING_RESPONSE_PATH",
    "CONVERSION_RESPONSE_PATH",
]
SERVICE_ACCOUNT = "/var/run/secrets/kubernetes.io/serviceaccount"


def _adapt(module: Any) -> None:
    for owner, name, replacement in _network.ADAPTERS[module.__name__](module):
        setattr(owner, name, replacement)


def _prepare(request: Any) -> None:
    inputs = {
        "BINDING_CONTEXT_PATH": contexts.file_content(request),
        "VALUES_PATH": request.values.encode(),
        "CONFIG_VALUES_PATH": request.config_values.encode(),
    }
    os.environ.update(request.environment, ADMISSION_RESPONSE_PATH="/run/VALIDATING_RESPONSE_PATH")
    # What a Pod has to find the API server, which answers inside the component.
    os.environ.update(KUBERNETES_SERVICE_HOST=_network.API_SERVER, KUBERNETES_SERVICE_PORT="443")
    for name in [*inputs, *OUTPUTS]:
        os.environ[name] = f"/run/{name}"
        files.put(f"/run/{name}", files.File(inputs.get(name, b"")))
    if "APPLICATION_NAMESPACE" in os.environ:
        files.put(f"{SERVICE_ACCOUNT}/namespace", files.File(os.environ["APPLICATION_NAMESPACE"].encode()))


def _output(name: str) -> str:
    return files.read(f"/run/{name}").decode() if files.lookup(f"/run/{name}") else ""


def _operations(text: str) -> str:
    """The writes of Kubernetes clients, and then the patch file. The result is all JSON or all YAML."""
    written = [json.dumps(it) for it in _host.current().operations]
    if not written:
        return text
    rest, decoder = text.lstrip(), json.JSONDecoder()
    try:
        if rest:
            decoder.raw_decode(rest)
    except ValueError:
        return "\n---\n".join([*written, text.removeprefix("---\n")])
    return "\n".join([*written, text])


def _mutation(text: str, review: Any) -> str:
    """Applies the JSON patch of a mutating webhook, because the host takes the changed object."""
    response = json.loads(text) if text.strip() else {}
    if not response.get("patch"):
        return text
    steps = json.loads(base64.b64decode(response["patch"]))
    return json.dumps({**response, "patchedObject": _patches.json_patch(review["request"]["object"], steps)})


class ProcessHooks(exports.ProcessHooks):
    def config(self) -> list[Any]:
        program, configs = Program(), []
        for hook in program.hooks:
            path, modules = sys.path[:], dict(sys.modules)
            with contextlib.redirect_stdout(io.TextIOWrapper(printed := io.BytesIO(), "utf-8")):
                error = attempt(functools.partial(program.execute, hook, ["--config"]))
                config = printed.getvalue().decode(errors="replace")
            if error:
                log.report_panic(error, hook)
                raise RuntimeError(error)
            configs.append(process_hooks.HookConfig(hook.removeprefix("hooks/")[:-3], config))
            # The next script may have other modules of the same names.
            sys.path[:] = path
            for name in set(sys.modules) - set(modules):
                del sys.modules[name]
            sys.modules.update(modules)
        return configs

    def run(self, request: Any) -> Any:
        program = Program()
        _prepare(request)
        error = attempt(lambda: program.execute(program.hooks[request.hook], []))
        texts = [""] * 5

        def collect() -> None:
            texts[:4] = [_operations(_output(OUTPUTS[0])), *map(_output, OUTPUTS[1:4])]
            admission, conversion = map(_output, OUTPUTS[4:])
            # The library writes a conversion response in every run.
            if (admission or conversion) and '"review"' in request.binding_context:
                context = json.loads(request.binding_context)[0]
                if context.get("type") == "Mutating":
                    admission = _mutation(admission, context["review"])
                if "review" in context:
                    texts[4] = conversion if context["type"] == "Conversion" else admission

        unreadable = attempt(collect)
        return process_hooks.Response(error or (unreadable and f"the output is not valid: {unreadable}"), *texts)


class CheckSettings(exports.CheckSettings):
    def check(self, settings: str) -> Any:
        program, verdicts = Program(), [check_settings.Verdict_Allow([])]

        def check(file: str) -> None:
            function = program.execute(file, [], "check_settings").check
            try:
                warnings = function(json.loads(settings)) or []
                warnings = [warnings] if isinstance(warnings, str) else warnings
                verdicts.append(check_settings.Verdict_Allow([str(it) for it in warnings]))
            except SettingsRejected as rejection:
                verdicts.append(check_settings.Verdict_Reject(str(rejection)))

        for file in program.settings_check:
            error = attempt(functools.partial(check, file))
            if error or len(verdicts) == 1:
                log.report_panic(error or "the settings check exited without a result", file)
                raise RuntimeError(error)
        return verdicts[-1]


_host.use(SandboxHost())
importer.adapters.update(dict.fromkeys(_network.ADAPTERS, _adapt))
for _name in _network.ADAPTERS.keys() & sys.modules.keys():
    _adapt(sys.modules[_name])
for _name in ("token", "ca.crt"):
    files.put(f"{SERVICE_ACCOUNT}/{_name}", files.File(b"unused"))
