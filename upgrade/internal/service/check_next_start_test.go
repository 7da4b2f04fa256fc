package service

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/tracking/trackingtest"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// memberWithKeys returns the settings of a member with two key files.
func memberWithKeys(t *testing.T) *Config {
	c := config(t)
	c.Upgrade.Cluster, c.Upgrade.Tracking = cluster.Single("m1", ""), trackingtest.NewMemory()
	c.Upgrade.Restart = restart.Method{Restart: func(context.Context, string) error { return nil }}
	for range 2 {
		key, err := archive.GenerateKey()
		noError(t, err)
		file := filepath.Join(t.TempDir(), "key.pub")
		noError(t, os.WriteFile(file, []byte(key.Public().Text()), 0o600))
		c.Keys = append(c.Keys, file)
	}
	return c
}

// checkAfterStart opens the files of c, and returns the check of its restart method.
func checkAfterStart(t *testing.T, c *Config, more ...func() error) func(context.Context) error {
	u, err := new(Service).engineConfig(c, "", c.Dir)
	noError(t, err)
	c.addStartupChecks(&u, c.Dir, more)
	return func(ctx context.Context) error { return u.Restart.Check(ctx, c.Started.Program.Path) }
}

// The check passes for a restart if the next start succeeds, and for an upgrade if that start also enables upgrades.
func TestRemovedKeyFile(t *testing.T) {
	for name, tc := range map[string]struct {
		edit             func(*Config)
		starts, upgrades bool
	}{
		"another key":     {func(*Config) {}, true, true},
		"no other key":    {func(c *Config) { c.Keys = c.Keys[:1] }, true, false},
		"standalone":      {func(c *Config) { c.Keys, c.Upgrade.Cluster = c.Keys[:1], nil }, true, false},
		"below threshold": {func(c *Config) { c.Upgrade.Threshold = 2 }, true, false},
		"duplicate key":   {func(c *Config) { c.Keys, c.Upgrade.Threshold = append(c.Keys, c.Keys[1]), 2 }, true, false},
		"custom store": {func(c *Config) {
			c.Keys, c.Upgrade.Archives = c.Keys[:1], new(archivetest.Memory)
		}, false, false},
	} {
		t.Run(name, func(t *testing.T) {
			var log bytes.Buffer
			c := memberWithKeys(t)
			c.Upgrade.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
			tc.edit(c)
			check := checkAfterStart(t, c)
			noError(t, os.Remove(c.Keys[0]))
			if err := check(cutoff.Restart(t.Context(), "r")); (err == nil) != tc.starts {
				t.Errorf("the check of a restart: %v", err)
			}
			if err := check(t.Context()); (err == nil) != tc.upgrades {
				t.Errorf("the check of an upgrade: %v", err)
			}
			u, err := new(Service).engineConfig(c, "", c.Dir)
			if (err == nil) != tc.starts || err == nil && (u.Disabled == nil) != tc.upgrades {
				t.Errorf("the next start: %v; disabled: %v", err, u.Disabled)
			}
			if tc.upgrades && (len(u.Keys) != 1 || !strings.Contains(log.String(), c.Keys[0])) {
				t.Errorf("it trusts %v, and has logged %q", u.Keys, &log)
			}
		})
	}
}

func TestNewMemberNeedsAKeyAtEveryAttempt(t *testing.T) {
	c := memberWithKeys(t)
	c.Keys = []string{c.Keys[0] + ".typo"}
	for range 2 {
		if _, err := new(Service).engineConfig(c, "", c.Dir); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the start returned %v", err)
		}
	}
}

func TestNextStartToleratesARemovedKeyFile(t *testing.T) {
	c := memberWithKeys(t)
	check := checkAfterStart(t, c)
	noError(t, os.Remove(c.Keys[0]))

	noError(t, check(t.Context()))
	noError(t, check(cutoff.Rollback(t.Context())))
	noError(t, check(cutoff.Restart(t.Context(), "r")))
}

// A server whose upgrades are disabled can be restarted, so its check must still find what would stop the next start.
func TestRestartCheckWhileDisabled(t *testing.T) {
	var certificate error
	for name, spoil := range map[string]func(*Config) error{
		"damaged key":    func(c *Config) error { return os.WriteFile(c.Keys[0], []byte("half"), 0o600) },
		"open directory": func(c *Config) error { return os.Chmod(c.Dir, 0o755) },
		"certificate":    func(*Config) error { certificate = os.ErrNotExist; return nil },
	} {
		c, ctx := memberWithKeys(t), cutoff.Restart(t.Context(), "r")
		c.Upgrade.Cluster, c.Keys, certificate = nil, []string{c.Keys[0] + ".new"}, nil
		check := checkAfterStart(t, c, func() error { return certificate })
		noError(t, errors.Join(check(ctx), spoil(c)))
		if check(ctx) == nil {
			t.Errorf("%s: the check passes", name)
		}
	}
}
