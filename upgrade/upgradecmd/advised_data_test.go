package upgradecmd

import (
	"context"
	"errors"
	"os"
	"strings"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
)

// A dataHook is how the library learns that a version cannot read the data.
type dataHook int

const (
	noDataHook dataHook = iota
	formatHook          // the running version tells
	checkHook           // the restored version refuses to start
)

// withData gives a server a data file, which each version converts to its own format.
func withData(hook dataHook) func(*drill, string, *upgrade.Config) {
	return func(d *drill, _ string, c *upgrade.Config) {
		config := datafiles.Config{Path: c.Started.Program.Path + "-data", Version: c.Started.Identity.Version,
			Logger: c.Logger}
		switch hook {
		case checkHook:
			config.Check = func(path string) error {
				if format, _ := os.ReadFile(path); string(format) > config.Version {
					return datafiles.ErrUnreadable
				}
				return nil
			}
		case formatHook:
			config.Format = func(path string) (string, error) {
				format, err := os.ReadFile(path)
				return string(format), err
			}
		}
		files := datafiles.New(config, "")
		err := c.Started.PrepareData(files)
		if errors.Is(err, datafiles.ErrUnreadable) {
			return // the other binary starts
		}
		if err := errors.Join(err, os.WriteFile(config.Path, []byte(config.Version), 0o600)); err != nil {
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
			config: withData(formatHook), enter: func(d *drill) { d.install("1.1.0", "--allow-outage") }},
		{name: "a hook objects", on: standalone, advice: "commit; rollback --restore-data",
			config: withData(formatHook), enter: installRelease, verify: statesPriceOfRestore},
		{name: "a hook objects, and there is no copy", on: standalone, advice: "commit",
			enter: func(d *drill) {
				d.inject(failsRead, "", "1.1.0")
				d.install("1.1.0")
			}},
		{name: "the previous version has refused the data", on: standalone, code: CodeFailed,
			advice: "rollback --restore-data; FILE; unstage",
			config: withData(checkHook), verify: statesPriceOfRestore, enter: func(d *drill) {
				d.install("1.1.0")
				d.exits(CodeFailed, "rollback --watch")
			}},
		{name: "the previous version has refused the data after crashes", on: standalone, code: CodeAlarm,
			advice: "manual; rollback --restore-data; FILE",
			config: withData(checkHook),
			enter: func(d *drill) {
				d.install("1.1.0")
				d.crash("m1", 5)
			},
			verify: func(d *drill) {
				statesPriceOfRestore(d)
				d.prints("history", "kvd 1.1.0 -> 1.0.0  rollback")
				d.prints("history", "failed: m1 returned to 1.1.0")
			}},
		{name: "data is kept", on: standalone, code: CodeFailed,
			advice: "FILE; retry --skip-check failed-before; unstage",
			config: withData(noDataHook), enter: failTrial("m1")},
		{name: "data is restored after a trial", on: standalone, code: CodeFailed,
			advice: "FILE; retry --skip-check failed-before; unstage",
			config: withData(checkHook), enter: failTrial("m1"),
			verify: func(d *drill) { d.prints("history", "later writes were set aside") }},
		{name: "data fails the previous version", on: standalone, code: CodeFailed,
			advice: "FILE; retry --skip-check failed-before; rollback --restore-data; unstage; put-back --restore-data",
			config: withData(noDataHook), enter: func(d *drill) {
				d.install("1.1.0")
				d.inject(failsReady, "", "1.0.0")
				d.exits(CodeFailed, "rollback --watch")
				d.clearFaults()
			}},
	}
}

// statesPriceOfRestore checks the status of a server whose data 1.0.0 cannot read.
func statesPriceOfRestore(d *drill) {
	text := d.try("status").text()
	if !strings.Contains(text, "writes since ") {
		d.Errorf("the status does not say what a restore costs:\n%s", text)
	}
	for _, untruth := range []string{"as 1.0.0 left them", "rolled back to 1.1.0", "if it keeps crashing", "bake time"} {
		if strings.Contains(text, untruth) {
			d.Errorf("the status says %q:\n%s", untruth, text)
		}
	}
}
