package main

import crds "github.com/deckhouse/module-sdk/common-hooks/ensure_crds"

var _ = crds.RegisterEnsureCRDsHookEM("crds/*.yaml")
