from barbless import lifecycle
from deckhouse import hook


def main(ctx):
    if ctx.config_values["action"] == "wait":
        lifecycle.not_yet(ctx, "the database starts", 7)


if __name__ == "__main__":
    hook.run(main, config="{configVersion: v1, schedule: [{name: yearly, crontab: '@yearly'}]}")
