//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/leaderlast/leaderlast/upgrade"
)

// recordEvents makes an event of each notice, and of each call of the hooks Committed and Stop.
func recordEvents(c *upgrade.Config) {
	c.Notify = func(_ context.Context, n upgrade.Notice) error { return event("notice " + n.Type + " " + n.Text) }
	c.Committed = func(context.Context) error { return event("committed") }
	c.Stop = func(context.Context) error { return event("stop hook") }
}

// event appends the version and text to the file events, if the setting EVENTS is on.
func event(text string) error {
	if !on("EVENTS") {
		return nil
	}
	f, err := os.OpenFile("events", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, version, text)
	return errors.Join(err, f.Close())
}
