package fleettest_test

import (
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
)

func newMemory(*testing.T) (handle func() upgrade.Fleet, setAway func(bool)) {
	m := fleettest.NewMemory(fleettest.MemoryConfig{Silence: 200 * time.Millisecond, Evict: 1200 * time.Millisecond})
	return func() upgrade.Fleet { return m.Handle() }, m.SetAway
}

func TestMemoryKeepsTheContract(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	fleettest.TestFleet(t, func(t *testing.T) func() upgrade.Fleet {
		handle, _ := newMemory(t)
		return handle
	})
	fleettest.TestOutage(t, newMemory)
}
