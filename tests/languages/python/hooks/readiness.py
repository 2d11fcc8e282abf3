from deckhouse import hook


def main(ctx):
    if ctx.config_values.get("action") == "error":
        raise RuntimeError("no replica is available")


if __name__ == "__main__":
    hook.run(main, config="{configVersion: v1, readiness: {}}")
