package main

import tlscertificate "github.com/deckhouse/module-sdk/common-hooks/tls-certificate"

var _ = tlscertificate.RegisterInternalTLSHookEM(tlscertificate.GenSelfSignedTLSHookConf{
	CN: "webhook", Namespace: "default", TLSSecretName: "webhook-tls", FullValuesPathPrefix: path("internal.certificate"),
	SANs: tlscertificate.DefaultSANs([]string{"webhook.default.svc"}),
})
