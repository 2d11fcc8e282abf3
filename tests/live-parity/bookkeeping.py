"""The writes that a plan does not have to show."""

RECORD_PREFIX = "sh.helm.release.v1."
# An empty ControllerRevision that belongs to an Application: see docs/operating/deletion.md.
MARKER_PREFIX = "barbless."
OPERATOR_GROUP = "deckhouse.io"
RESOURCES = {
    "": {"events"},
    "events.k8s.io": {"events"},
    "coordination.k8s.io": {"leases"},
    "authentication.k8s.io": {"selfsubjectreviews", "tokenreviews"},
    "authorization.k8s.io": {"selfsubjectaccessreviews", "selfsubjectrulesreviews", "subjectaccessreviews"},
    OPERATOR_GROUP: {
        "applications", "applicationapprovals",
        # A repository and its catalog.
        "packagerepositories", "applicationpackages", "applicationpackageversions",
    },
}


def is_bookkeeping(group: str, resource: str, name: str) -> bool:
    is_record = (group, resource) == ("", "secrets") and name.startswith(RECORD_PREFIX)
    is_marker = (group, resource) == ("apps", "controllerrevisions") and name.startswith(MARKER_PREFIX)
    return is_record or is_marker or resource in RESOURCES.get(group, ())
