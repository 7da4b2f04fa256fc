package fleet_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// The member that received a release may be lost as soon as its upgrade has finished.
func TestReleaseOutlivesItsOnlyHolder(t *testing.T) {
	slow := func(ctx context.Context) error { return wait.For(ctx, time.Minute) }
	var attempts atomic.Int32
	failsTwice := func(context.Context) error {
		if attempts.Add(1) <= 2 {
			return errors.New("connection reset")
		}
		return nil
	}
	for _, c := range []struct {
		name string
		put  func(context.Context) error
		down []string
	}{
		{"the store is slow", slow, nil},
		{"the store fails at first", failsTwice, nil},
		{"the other member is down", slow, []string{"b"}},
	} {
		scene(t, c.name, func(t *testing.T) {
			store := &downloads{put: c.put}
			f := NewServers(t, func(id string, config *upgrade.Config) {
				store.edit(id, config)
				config.MinAvailable = "0"
			}, append([]string{"a"}, c.down...)...)
			for _, id := range c.down {
				f.Kill(id)
				f.Rest(time.Minute)
			}
			f.Stage("a", "1.1.0")
			if isEmpty(f.Link("a").Archives()) {
				t.Fatal("the release is staged, and the fleet's store does not have it")
			}
			f.Upgrade("a", "1.1.0")
			f.Kill("a")
			f.Add("n", "1.0.0")
			f.Rest(10 * time.Minute)
			if got := f.Status("n", "n"); got.Version != "1.1.0" {
				t.Errorf("the new member runs %s: %s", got.Version, got.Behind)
			}
		})
	}
}

// The leader decides when a release is staged, also if the other member of two has received it.
func TestUploadToTheOtherMemberReachesTheStore(t *testing.T) {
	for name, leaderFetches := range map[string]bool{"the leader fetches it": true, "the leader cannot": false} {
		scene(t, name, func(t *testing.T) {
			store := &downloads{put: func(ctx context.Context) error { return wait.For(ctx, time.Minute) }}
			if !leaderFetches {
				store.before = func(context.Context, string) error { return errors.New("connection reset") }
			}
			f := NewServers(t, store.edit, "a", "b")
			f.Rest(time.Minute)
			other := "b"
			if f.Status("a", "b").Role == "leader" {
				other = "a"
			}
			began := time.Now()
			f.Stage(other, "1.1.0")
			if took := time.Since(began); isEmpty(f.Link(other).Archives()) || took > 90*time.Second {
				t.Errorf("staged after %v, want as soon as the fleet's store has it, after a minute", took)
			}
		})
	}
}

func TestBrokenStoreStopsNoSingleMember(t *testing.T) {
	for name, put := range map[string]func(context.Context) error{
		"it fails": func(context.Context) error { return errors.New("the disk is full") },
		"it hangs": func(ctx context.Context) error { return wait.For(ctx, 24*time.Hour) },
	} {
		scene(t, name, func(t *testing.T) {
			f := NewServers(t, (&downloads{put: put}).edit, "a")
			began := time.Now()
			f.Stage("a", "1.1.0")
			if took := time.Since(began); took.Round(10*time.Second) != 2*time.Minute {
				t.Errorf("staged after %v, want two minutes", took)
			}
			wantContains(t, fmt.Sprint(f.Upgrade("a", "1.1.0").Log), "on a, not yet in the fleet's store")
			f.Have("a 1.1.0")
		})
	}
}
