from deckhouse import hook

if __name__ == "__main__":
    hook.run(print, config="configVersion: v1")
