package service

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/certfile"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/testsupport/certtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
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

// filesWith returns certificates whose files are unusable because of fault.
func filesWith(t *testing.T, fault error) *certfile.Group {
	files := certtest.FilesIn(t.TempDir())
	certtest.NewAuthority(t, time.Hour).Issue(files)
	set, err := files.Load()
	noError(t, err)

	source := certfile.SourceOf(set.Config())
	source.Watch(t.Context(), func(_, _ *certfile.Set) error { return fault }, cutoff.Log(config(t).Upgrade.Logger))
	group := new(certfile.Group)
	group.Add(source)
	return group
}

func TestCertificateFilesAndRollbacks(t *testing.T) {
	tiertest.Slow(t)
	rejected := fmt.Errorf("%w: expired", certfile.ErrRejected)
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
			c.addStartupChecks(&engine, c.Dir, nil)

			machine := precheck.Machine{
				Program:  binfile.Program{Path: c.Started.Program.Path},
				Method:   engine.Restart,
				Rollback: tc.rollback,

				Certificates: filesWith(t, tc.filesErr),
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
