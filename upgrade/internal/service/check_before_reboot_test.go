package service

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/backend"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
)

// machineWith starts a server with c, and returns its checks. Rereading the application's files results in filesErr.
func machineWith(t *testing.T, c *Config, filesErr error) precheck.Machine {
	engine, err := new(Service).engineConfig(c, "", c.Dir)
	noError(t, err)
	c.addStartupChecks(&engine, c.Dir, []func() error{func() error { return filesErr }})
	return precheck.Machine{Program: binfile.Program{Path: c.Started.Program.Path}, Method: engine.Restart}
}

// The restart method is broken in each case. That neither refuses a drain nor hides a file.
func TestFilesBeforeReboot(t *testing.T) {
	tiertest.Slow(t)
	for name, tc := range map[string]struct {
		filesErr   error
		tlsErr     error
		damagedKey bool
		wantErr    string
	}{
		"good files":          {},
		"mismatched key":      {filesErr: errors.New("the key does not match"), wantErr: "does not match"},
		"expired certificate": {tlsErr: fmt.Errorf("%w: expired", certfile.ErrRejected), wantErr: "expired"},
		"stores in memory":    {filesErr: backend.ErrVolatile, wantErr: "would erase"},
		"damaged release key": {damagedKey: true, wantErr: "key.pub"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := memberWithKeys(t)
			c.Upgrade.Restart.Check = func(context.Context, string) error { return errors.New("no supervisor") }
			machine := machineWith(t, c, tc.filesErr)
			machine.Certificates = filesWith(t, tc.tlsErr)
			if tc.damagedKey {
				noError(t, os.WriteFile(c.Keys[0], []byte("damaged"), 0o600))
			}

			err := machine.Restartable(cutoff.Reboot(cutoff.Restart(t.Context(), "r")))
			if tc.wantErr == "" {
				noError(t, err)
			} else if err == nil || !strings.Contains(err.Error(), tc.wantErr) {
				t.Errorf("got %v, want a refusal with %q", err, tc.wantErr)
			}
		})
	}
}

func TestStoresInMemory(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	machine := machineWith(t, memberWithKeys(t), backend.ErrVolatile)

	check := machine.RunOne(t.Context(), precheck.Restarts)
	if precheck.Refuse([]api.Check{check}) == nil || check.Skippable || !strings.Contains(check.Fix.Text, "on disk") {
		t.Errorf("before an upgrade: %+v", check)
	}
	if machine.RestartFault(t.Context()) == "" {
		t.Error("a release that has moved its stores into memory passes its trial")
	}

	machine.Rollback = true
	noError(t, machine.Restartable(t.Context()))
}

// An advisedError is an error that knows its remedy.
type advisedError struct{ error }

func (advisedError) Fix() (text, command string) { return "Install the other key.", "" }

func TestAdviceForUnusableFile(t *testing.T) {
	tiertest.Slow(t)
	t.Parallel()
	machine := machineWith(t, memberWithKeys(t), advisedError{errors.New("the key does not match")})

	check := machine.RunOne(t.Context(), precheck.Restarts)
	if check.Skippable || !strings.HasPrefix(check.Fix.Text, "Install the other key.") {
		t.Errorf("got %+v", check)
	}

	machine.Skip = []string{precheck.Restarts}
	if check := machine.RunOne(t.Context(), precheck.Restarts); check.Result != api.Skipped {
		t.Errorf("the check cannot be skipped: %+v", check)
	}
}
