from barbless import lifecycle
from deckhouse import hook


def main(ctx):
    release = lifecycle.release(ctx)
    if release["action"] == "Upgrade":
        lifecycle.set_output(ctx, "from", release["previousVersion"])


if __name__ == "__main__":
    hook.run(main, config="{configVersion: v1, afterHelm: 10}")
