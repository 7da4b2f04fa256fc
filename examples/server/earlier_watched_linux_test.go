package main

import (
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A rollback puts the oldest library version on trial. A client that connects right after it crashes is still served,
// by the restored binary. After a stop, the port is free for the next start.
func TestEarlierWatchdog(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	old := releasedBinary(t, committest.Oldest, "1.0.0")
	for name, signal := range map[string]syscall.Signal{"dies": syscall.SIGKILL, "is stopped": syscall.SIGTERM} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := install(t, t.TempDir(), os.Getuid(), os.Getgid())
			copyFile(t, old, h.binary)
			h.env = unsupervised(h.marked())
			h.args = []string{"--confirm-timeout", "5m"}
			h.serve()
			h.stage()
			h.run()
			h.finished()
			h.end(h.ended)

			h.args = append(h.args, "--min-healthy", "1m")
			h.serve()
			log := h.logged()
			h.do(http.MethodPost, "system/upgrade/rollback", nil).ok(t, http.StatusAccepted)
			h.await(log, "serving:")
			if got := h.info().Version; got != "1.0.0" {
				t.Fatalf("%s is on trial", got)
			}
			if err := h.cmd.Process.Signal(signal); err != nil {
				t.Fatal(err)
			}
			_, _ = h.cmd.Process.Wait()
			want := "1.1.0"
			if signal == syscall.SIGTERM {
				h.serve()
				want = "1.0.0"
			}
			h.do(http.MethodGet, "info", nil).ok(t, http.StatusOK)
			if got := h.info().Version; got != want {
				t.Errorf("%s serves", got)
			}
			if digestOf(t, h.binary) != digestOf(t, map[string]string{"1.0.0": old, "1.1.0": filepath.Join(built(t, "1.1.0"), "kvd")}[want]) {
				t.Errorf("another program than that of %s lies at the path", want)
			}
		})
	}
}
