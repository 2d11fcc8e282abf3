"""What the events have asked for and seen. The checks compare the database with it."""

from dataclasses import dataclass, field
from typing import Any

from .plan import FIRST_VERSION


@dataclass
class Revision:
    number: int
    version: str
    password: str


@dataclass
class History:
    # The version that was last asked for.
    version: str = FIRST_VERSION
    # What ran at the end of each step.
    revisions: list[Revision] = field(default_factory=list)
    # The Pod spec of each version's migration.
    migrations: dict[str, Any] = field(default_factory=dict)
    # The versions whose migration has failed once.
    failed_migrations: set[str] = field(default_factory=set)
    # The rows that were acknowledged before the last backup was requested.
    backed_up_rows: set[str] = field(default_factory=set)
