from barbless import lifecycle
from deckhouse import hook


def main(ctx):
    for it in lifecycle.rendered(ctx):
        if it["kind"] == "Service":
            it["metadata"]["labels"] = {"team": "shop"}
            ctx.kubernetes.create_or_update(it)


if __name__ == "__main__":
    hook.run(main, config="{configVersion: v1, afterRender: 10}")
