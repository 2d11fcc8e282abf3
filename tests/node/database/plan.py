"""Draws the events of a seed. It does not touch the cluster."""

import random
from dataclasses import dataclass, field
from enum import Enum

FIRST_VERSION = "1.0.0"
# The versions that the earlier operator installs. They are made of its own example, whose hooks it can load.
PREVIOUS_VERSIONS = (FIRST_VERSION, "1.1.0")


class Event(Enum):
    UPGRADE = "upgrade"
    CRASH = "crashing version"
    FAILED_MIGRATION = "failed migration"
    MAINTENANCE = "maintenance"
    PAUSE = "pause"
    ROLLBACK = "rollback"
    ROTATION = "rotation"
    BACKUP = "backup"
    OPERATOR_UPGRADE = "upgrade of the operator"
    KILL = "killed leader"
    RESTART = "restarted API server"
    STALL = "stalled connections"
    DELETE_ENV = "deleted Secret env"
    DELETE_CREDENTIALS = "deleted Secret credentials"
    TYPO = "mistyped setting"


@dataclass
class Step:
    event: Event
    # These start after `event` has started, and before anything waits for its result.
    meanwhile: list[Event] = field(default_factory=list)
    # The new version, for an event that installs one.
    version: str = ""

    def __str__(self) -> str:
        names = [f"{self.event.value} {self.version}".strip()]
        names.extend(event.value for event in self.meanwhile)
        return " + ".join(names)


def draw(seed: int) -> list[Step]:
    generator = random.Random(seed)
    earlier = [Step(Event.UPGRADE, [Event.TYPO]), Step(Event.DELETE_CREDENTIALS), Step(Event.RESTART)]
    generator.shuffle(earlier)
    steps = [*earlier, Step(Event.OPERATOR_UPGRADE, [Event.TYPO]), *draw_for_new_operator(generator)]
    upgrades = [step for step in steps if step.event in (Event.UPGRADE, Event.CRASH, Event.FAILED_MIGRATION)]
    for number, step in enumerate(upgrades, start=1):
        step.version = f"1.{number}.0"
    return steps


def draw_for_new_operator(generator: random.Random) -> list[Step]:
    # Each kind of outage hits one migration, and one other event.
    outages = [Event.KILL, Event.RESTART, Event.STALL]
    upgrades = [Step(Event.UPGRADE, [outage]) for outage in generator.sample(outages, len(outages))]
    others = [Step(event) for event in (Event.ROLLBACK, Event.ROTATION, Event.ROTATION, Event.BACKUP)]
    for step, outage in zip(generator.sample(others, len(outages)), outages, strict=True):
        step.meanwhile.append(outage)

    for mistake in (Event.DELETE_ENV, Event.DELETE_CREDENTIALS, Event.TYPO):
        for step in (generator.choice(upgrades), generator.choice(others)):
            step.meanwhile.insert(generator.randint(0, len(step.meanwhile)), mistake)

    # The first upgrade brings the hooks that have actions.
    first, *later = upgrades
    for action in (Event.BACKUP, Event.ROTATION):
        generator.choice(later).meanwhile.insert(0, action)

    # Nothing comes back and no action runs during a pause, so it meets only a migration.
    paused = Step(Event.UPGRADE, [Event.PAUSE])
    failed = Step(Event.FAILED_MIGRATION, [generator.choice([Event.KILL, Event.RESTART])])
    alone = [Step(Event.DELETE_ENV), Step(Event.MAINTENANCE)]
    steps = [*later, *others, paused, failed, Step(Event.CRASH, [Event.ROLLBACK]), *alone]
    while True:
        generator.shuffle(steps)
        # So that the rollback does not return to a version without actions.
        order = [step.event for step in steps]
        if order.index(Event.UPGRADE) < order.index(Event.ROLLBACK):
            return [first, *steps]
