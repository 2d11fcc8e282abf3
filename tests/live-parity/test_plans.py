"""Shows which audit events contradict a plan. Run: python3 -B -m unittest discover tests/live-parity"""

import json
import tempfile
import unittest
from pathlib import Path

from audit import AuditLog
from control_plane import BARBLESS_USER, Object
from plans import unplanned

SECRET = {"kind": "Secret", "metadata": {"name": "db", "uid": "old", "resourceVersion": "1"}}
APPLY: Object = {
    "verb": "patch", "user": {"username": BARBLESS_USER}, "requestURI": "/", "responseStatus": {"code": 200},
    "objectRef": {"resource": "secrets", "namespace": "shop", "name": "db"}, "responseObject": SECRET,
}
CHANGE = {**APPLY, "responseObject": {**SECRET, "data": {"password": "new"}}}
CREATE = {**APPLY, "responseStatus": {"code": 201}, "responseObject": {**SECRET, "metadata": {"uid": "new"}}}
DELETE = {**APPLY, "verb": "delete", "responseObject": {"kind": "Status", "details": {"uid": "old"}}}


def check(plan: str, *events: Object) -> list[str]:
    with tempfile.NamedTemporaryFile() as file:
        log = AuditLog(Path(file.name), {"db": SECRET})
        log.file.write_text("".join(json.dumps(event) + "\n" for event in events))
        return list(unplanned(f"objects\n  {plan}\n", log.take_writes()))


class Plans(unittest.TestCase):
    def test_a_write_needs_a_line_with_its_action_and_object(self) -> None:
        for sign, action, event in (("+", "create", CREATE), ("~", "change", CHANGE), ("-", "delete", DELETE)):
            finding = f"unplanned {action} of Secret/db: the plan shows"
            self.assertEqual(check(f"{sign} {action} Secret/db  # db.yaml\n      untried: a reason", event), [])
            self.assertEqual(check(f"{sign} {action} Secret/db2", event), [f"{finding} nothing"])
            self.assertEqual(check("= left alone Secret/db", event), [f"{finding} left alone"])

    def test_requests_that_are_no_writes(self) -> None:
        for event in (
            APPLY,
            {**CHANGE, "requestURI": "/?dryRun=All"},
            {**DELETE, "requestObject": {"dryRun": ["All"]}},
            {**CHANGE, "responseStatus": {"code": 409}},
            {**CHANGE, "user": {"username": "admin"}},
            {**CHANGE, "objectRef": {"resource": "secrets", "name": "sh.helm.release.v1.db.v1"}},
        ):
            self.assertEqual(check("", event), [])

    def test_deleting_an_earlier_hook_object_is_a_recreation(self) -> None:
        self.assertFalse(check("+ create Secret/db (pre-upgrade hook)", CREATE, DELETE))
        self.assertTrue(check("+ create Secret/db (pre-upgrade hook)", DELETE, CREATE))
        self.assertFalse(check("-/+ recreate Secret/db (pre-upgrade hook)", DELETE, CREATE))

    def test_undoing_an_installation_needs_its_own_plan(self) -> None:
        self.assertTrue(check("+ create Secret/db", CREATE, DELETE))
        self.assertFalse(check("+ create Secret/db\n\nobjects\n  - delete Secret/db", CREATE, DELETE))
