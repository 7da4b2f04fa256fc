package bench

import (
	"fmt"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// BenchmarkFeed times the commands that read and change a feed to which 500 releases were published, each with a line
// of notes. Such a feed is full, so each further release displaces an old one. The releases are short scripts, so that
// packing them takes no time.
func BenchmarkFeed(b *testing.B) {
	w := newWorkplace(b)
	script := filepath.Join("dist", "bin", runtime.GOOS, runtime.GOARCH, "hello")
	w.WriteFile(script, []byte("#!/bin/sh\n"), 0o755)
	w.WriteFile("notes", []byte(strings.Repeat("Fix a bug. ", 8)), 0o644)

	published := 0
	publish := func(b *testing.B, flags ...string) {
		published++
		version := fmt.Sprintf("1.%d.%d", 1+published/10, published%10)
		args := []string{"publish", "dist", "--version", version, "--notes-file", "notes", "--key", "release.key"}
		w.run(b, slices.Concat(args, []string{"--to", "feed", "--yes"}, flags)...)
	}
	publish(b, "--new")
	for published < 500 {
		publish(b)
	}

	rewriting := func(operation func(*testing.B)) func(*testing.B) comparison {
		return func(b *testing.B) comparison {
			return comparison{
				runs:      9,
				operation: func() { operation(b) },
				floorName: "hash and write the feed once",
				floor: func() {
					w.startOnly(b)
					writeOnce(b, w.Path("floor"), open(b, w.Path("feed/hello.feed")))
				},
			}
		}
	}
	measure(b, "publish", rewriting(func(b *testing.B) { publish(b) }))
	measure(b, "renew", rewriting(func(b *testing.B) {
		w.run(b, "feed", "renew", "--key", "release.key", "--to", "feed")
	}))

	w.Env = []string{"HELLO_FEED=" + w.Path("feed")}
	w.serve()
	measure(b, "available", rewriting(func(b *testing.B) { w.run(b, "available") }))
}
