from barbless import SettingsRejected


def check(settings):
    if settings["action"] == "rejected":
        raise SettingsRejected("no such action")
