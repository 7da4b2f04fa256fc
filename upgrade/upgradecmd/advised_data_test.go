package upgradecmd

import (
	"context"
	"errors"
	"os"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
)

// withData gives a server a data file, which each version converts to its own format. If hasFormat is false, the
// library cannot tell which format that is.
func withData(hasFormat bool) func(*drill, string, *upgrade.Config) {
	return func(d *drill, _ string, c *upgrade.Config) {
		config := datafiles.Config{Path: c.Started.Program.Path + "-data", Version: c.Started.Identity.Version,
			Logger: c.Logger}
		if hasFormat {
			config.Format = func(path string) (string, error) {
				format, err := os.ReadFile(path)
				return string(format), err
			}
		}
		files := datafiles.New(config, "")
		if err := errors.Join(c.Started.PrepareData(files),
			os.WriteFile(config.Path, []byte(config.Version), 0o600)); err != nil {
			d.Error(err)
		}
		c.Stop = func(context.Context) error { return nil }
		c.Readable, c.Restart.Confirm = files.Readable, files.Confirmed
	}
}

// dataScenes are those of servers that keep a copy of their data.
func dataScenes() []adviceScene {
	return []adviceScene{
		{reason: reasons.DataNotReadable, name: "data has a copy", on: clusterOfTwo, refused: "rollback --allow-outage",
			advice: "rollback --allow-outage --restore-data",
			config: withData(true), enter: func(d *drill) { d.install("1.1.0", "--allow-outage") }},
		{name: "data is kept", on: standalone, code: CodeFailed,
			advice: "FILE; retry --skip-check failed-before; unstage",
			config: withData(false), enter: failTrial("m1")},
		{name: "data fails the previous version", on: standalone, code: CodeFailed,
			advice: "FILE; retry --skip-check failed-before; rollback --restore-data; unstage; put-back --restore-data",
			config: withData(false), enter: func(d *drill) {
				d.install("1.1.0")
				d.inject(failsReady, "", "1.0.0")
				d.exits(CodeFailed, "rollback --watch")
				d.clearFaults()
			}},
	}
}
