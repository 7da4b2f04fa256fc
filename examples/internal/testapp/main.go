//go:build linux

// Command testapp is the standalone server of the tests. Without a switch, it is a plain server of package httpserver
// that listens on ADDR. Package apptest installs and operates it. It also compiles with the oldest library version.
//
// A test has three kinds of switches, which switches.go reads:
//
//	settings  environment variables, such as MIN_HEALTHY=10s, or HAND_OVER=1.1.0 for one version
//	habits    what real servers do, listed in the variable HABITS, such as "daemon,changes its directory"
//	states    files in the working directory, such as "1.1.0 is cold", which a test can change at any time
//
// Each of the other files holds one family of switches.
package main

import (
	"context"
	"log"
	"os"

	_ "github.com/leaderlast/leaderlast/examples/internal/testapp/early"
)

var version = "1.0.0" // set by the linker

// recipes replace the server's own wiring; the setting RECIPE selects one. Package recipes builds the server with a
// file that adds them.
var recipes map[string]func() error

func main() {
	if recipe := recipes[setting("RECIPE")]; recipe != nil {
		must(recipe())
		return
	}

	beforeNew()
	a := newApp()
	beforeBoot()
	a.configure()
	a.applyHabits()

	a.boot()
	a.afterBoot()
	if on("LOCKS") {
		defer lockFile("app.lock").Close()
	}

	a.listen()
	if on("VOTES") {
		a.serveWithDeferredCalls()
		return
	}
	must(a.serve(context.Background()))
}

func exists(name string) bool {
	_, err := os.Stat(name)
	return err == nil
}

func must(err error) {
	if err != nil {
		log.Fatal(version, ": ", err)
	}
}
