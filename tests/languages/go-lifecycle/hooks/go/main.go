package main

import "github.com/deckhouse/module-sdk/pkg/app"

func main() { app.Run() }
