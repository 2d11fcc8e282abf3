module github.com/barbless/barbless/guest-sdk/go

// A higher version would stop the build of every module that requires this one and names a lower version.
go 1.24

require (
	github.com/deckhouse/module-sdk v0.3.2
	k8s.io/apimachinery v0.30.11
)
