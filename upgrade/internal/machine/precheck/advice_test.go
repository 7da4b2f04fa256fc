package precheck

import (
	"context"
	"errors"
	"os"
	"runtime"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A binary that starts but does not match its archive gets advice about the mismatch, not about starting.
func TestAdviceForMismatchedBinary(t *testing.T) {
	answer := func(edit func(*peerapi.Answer)) peerapi.Answer {
		a := peerapi.Answer{Product: "provd", Version: "1.1.0", OS: runtime.GOOS, Arch: runtime.GOARCH}
		edit(&a)
		return a
	}
	for name, c := range map[string]struct {
		answer peerapi.Answer
		want   string
	}{
		"version":  {answer(func(a *peerapi.Answer) { a.Version = "1.0.0-dev" }), "upgrade pack --version 1.0.0-dev."},
		"product":  {answer(func(a *peerapi.Answer) { a.Product = "kvd" }), "Pack the binary of provd"},
		"platform": {answer(func(a *peerapi.Answer) { a.OS = "plan9" }), "Put a binary built for that platform under bin/" + runtime.GOOS},
		"formats":  {answer(func(*peerapi.Answer) {}), "an intermediate release"},
	} {
		p := healthyMachine(t)
		p.Probe = func(context.Context) error {
			return &MismatchError{Err: errors.New("it says so"), Answer: c.answer, Product: "provd", Version: "1.1.0"}
		}
		k := p.RunOne(t.Context(), "new-program-starts")
		if k.Result != api.Fail || strings.Contains(k.Title, "start") || !strings.Contains(k.Fix.Text, c.want) || strings.Contains(k.Fix.Text, "upgrade.Probe is") {
			t.Errorf("%s: %+v", name, k)
		}
	}
}

// Child processes are listed if they prevent the restart. A missing binary is left to another check.
func TestAdviceForARestart(t *testing.T) {
	tiertest.Slow(t)
	p := healthyMachine(t)
	var why error = fixableError{errors.New("its directory is gone"), "Make it again.", "mkdir -p /srv"}
	p.Method = restart.Method{Name: "exec", Restart: p.Method.Restart, Check: func(_ context.Context, path string) error {
		if _, err := os.Lstat(path); err != nil {
			return err
		}
		return why
	}}
	if k := p.RunOne(t.Context(), "restart-method"); k.Result != api.Fail || k.Fix.Text != "Make it again." || k.Fix.Command != "mkdir -p /srv" {
		t.Errorf("%+v", k)
	}
	why = errors.New("the unit has Restart=no")
	if k := p.RunOne(t.Context(), "restart-method"); k.Result != api.Fail || k.Fix.Command != "" {
		t.Errorf("%+v", k)
	}
	if err := os.Remove(p.Program.Path); err != nil {
		t.Fatal(err)
	}
	if k := p.RunOne(t.Context(), "restart-method"); k.Result != api.NotRun || !strings.Contains(k.Seen, "binary-unchanged") {
		t.Errorf("%+v", k)
	}
}

// fixableError is an error that suggests its own fix.
type fixableError struct {
	error
	text, command string
}

func (k fixableError) Fix() (text, command string) { return k.text, k.command }
