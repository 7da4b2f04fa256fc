package putback

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
)

// A binary that refuses its data can exit before the command has seen its process.
func TestRefusalOfAnUnseenStart(t *testing.T) {
	for _, starter := range []Starter{Command, Supervisor, Watchdog} {
		dir := t.TempDir()
		path := filepath.Join(dir, "server")
		if err := errors.Join(os.WriteFile(path, []byte("#!/bin/sh\nexit 1\n"), 0o755),
			os.WriteFile(filepath.Join(dir, "data"), []byte("2"), 0o600)); err != nil {
			t.Fatal(err)
		}
		check := func(string) error { return errors.New("they have schema 2") }
		data := datafiles.New(datafiles.Config{Path: "data", Version: "1", Check: check}, dir)
		refusal := data.Prepare(datafiles.Start{Program: path, PutBackFrom: "2"})
		if refusal == nil {
			t.Fatal("version 1 accepts the data")
		}

		p := &Plan{Program: path, To: "1", Starter: starter, data: datafiles.Group{data}, server: &process{args: []string{path}}}
		ctx, cancel := context.WithCancel(t.Context())
		cancel() // ends the wait for a process
		var out Outcome
		if err := p.resume(ctx, &out); err != nil || out.Refused != refusal.Error() {
			t.Errorf("started by %s: %v, refused: %q; want %q", starter, err, out.Refused, refusal)
		}
	}
}
