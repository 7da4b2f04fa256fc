//go:build linux

package main

import (
	"context"
	"log"
	"log/slog"
	"os"
	"syscall"

	"github.com/leaderlast/leaderlast/capabilities"
)

// reach freezes the whole process if the file freeze-at contains "VERSION event", so that a test can cut the power at
// exactly that point.
func reach(event string) {
	wanted, _ := os.ReadFile("freeze-at") // usually missing
	if string(wanted) != version+" "+event {
		return
	}
	log.Printf("frozen at %s", wanted)
	must(syscall.Kill(os.Getpid(), syscall.SIGSTOP))
	select {}
}

// A freezingLogger makes an event of each of the library's messages at the level info, such as run.started.
type freezingLogger struct{}

func (freezingLogger) Debug(string, ...any)          {}
func (freezingLogger) Warn(msg string, args ...any)  { slog.Warn(msg, args...) }
func (freezingLogger) Error(msg string, args ...any) { slog.Error(msg, args...) }

func (freezingLogger) Info(msg string, args ...any) {
	slog.Info(msg, args...)
	reach(msg)
}

// A freezingCopier makes an event in the middle of the preparation, when the new binary lacks only its capabilities.
type freezingCopier struct{ capabilities.File }

func (c freezingCopier) Copy(ctx context.Context, dst, src string) error {
	reach("copies capabilities")
	return c.File.Copy(ctx, dst, src)
}
