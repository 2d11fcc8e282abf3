module github.com/barbless/barbless/guest-sdk/go

go 1.24

require (
	github.com/deckhouse/module-sdk v0.3.2
	k8s.io/apimachinery v0.30.11
)
