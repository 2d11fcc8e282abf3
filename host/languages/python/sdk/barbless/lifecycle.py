"""Rendered objects, the release, outputs and "not yet", for the context of Deckhouse's `hook.run`."""

from typing import Any

from ._host import Object


def rendered(ctx: Any) -> list[Object]:
    """The rendered objects, Helm hooks included, in an `afterRender` run. The operations of such a run edit them."""
    return [item["object"] for item in ctx.snapshots["barbless:rendered"]]


def not_yet(ctx: Any, reason: str, delay_seconds: float = 5) -> None:
    """Ends the run with "not yet" when the hook returns. Its operations are applied, and it runs again later."""
    ctx.kubernetes.collect({"operation": "NotYet", "reason": reason, "delaySeconds": delay_seconds})


def release(ctx: Any) -> Object:
    """`action`, `applied`, `previousVersion` and `previousSettings`, in an application's lifecycle run."""
    found: Object = ctx.binding_context["release"]
    return found


def set_output(ctx: Any, name: str, value: str | None) -> None:
    """Sets an entry of `status.outputs`, which appears when the release has been applied. `None` removes it."""
    ctx.values[f"barbless:output:{name}"] = value
