package service

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/mtls"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/precheck"
)

func TestClusterSlotKeepsTheApplicationsHooks(t *testing.T) {
	var calls []string
	hook := func(name string, err error) func(context.Context) error {
		return func(context.Context) error {
			calls = append(calls, name)
			return err
		}
	}

	var cs ClusterSlot
	slot, err := cs.Open(new(Service), nil)
	noError(t, err)
	slot.Cluster = cluster.Single("m1", "")
	slot.Tracking = trackingtest.NewMemory()
	backendErr := errors.New("raft is stuck")
	slot.OnStop(hook("backend", backendErr))

	c := config(t)
	own := trackingtest.NewMemory()
	c.Upgrade.Tracking = own
	c.Upgrade.Stop = hook("application", nil)
	noError(t, cs.Attach(c, new(App)))

	if c.Upgrade.Cluster.Self() != "m1" || c.Upgrade.Tracking != own || c.Upgrade.Startable != nil {
		t.Errorf("the settings are %+v", c.Upgrade)
	}
	err = c.Upgrade.Stop(t.Context())
	if !errors.Is(err, backendErr) || !slices.Equal(calls, []string{"backend", "application"}) {
		t.Errorf("Stop called %q, and returned %v", calls, err)
	}
	if _, err := cs.Open(new(Service), nil); err == nil {
		t.Error("a second backend was admitted")
	}
}

func TestEmptyClusterSlotStopsTheServer(t *testing.T) {
	var cs ClusterSlot
	_, err := cs.Open(new(Service), nil)
	noError(t, err)
	if err := cs.Attach(config(t), new(App)); err == nil || !strings.Contains(err.Error(), "instead of raft.NewRaft") {
		t.Errorf("serving without the backend: %v", err)
	}
}

func TestCertificateFilesAndRollbacks(t *testing.T) {
	rejected := fmt.Errorf("%w: expired", mtls.ErrRejected)
	unreadable := errors.New("the key does not match")

	for name, tc := range map[string]struct {
		filesErr, methodErr error
		rollback            bool
		wantRefused         bool
		wantSeen            string
	}{
		"invalid":                {filesErr: rejected, wantRefused: true, wantSeen: "expired"},
		"invalid in a rollback":  {filesErr: rejected, rollback: true, wantRefused: false, wantSeen: "expired"},
		"unusable in a rollback": {filesErr: unreadable, rollback: true, wantRefused: true, wantSeen: "not match"},
		"invalid beside a blocker": {filesErr: rejected, methodErr: errors.New("no supervisor"), rollback: true,
			wantRefused: true, wantSeen: "no supervisor"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := memberWithKeys(t)
			c.Upgrade.Restart.Check = func(context.Context, string) error { return tc.methodErr }
			engine, err := new(Service).engineConfig(c, "", c.Dir)
			noError(t, err)
			c.addStartupChecks(&engine, c.Dir, []func() error{func() error { return tc.filesErr }})

			machine := precheck.Machine{
				Program:  binfile.Program{Path: c.Started.Program.Path},
				Method:   engine.Restart,
				Rollback: tc.rollback,
			}
			check := machine.RunOne(t.Context(), precheck.Restarts)
			refused := precheck.Refuse([]api.Check{check}) != nil
			if refused != tc.wantRefused || !strings.Contains(check.Seen, tc.wantSeen) {
				t.Errorf("refused=%v by %+v", refused, check)
			}

			// A binary on trial is not to blame for the files.
			if fault := machine.RestartFault(t.Context()); fault != "" && tc.methodErr == nil {
				t.Errorf("the binary %s", fault)
			}
		})
	}
}
