package upgradecmd

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
)

// acceptedBinary installs 4.12.0 with 4.11.2 kept beside it, and returns its path. more is added to its journal.
func acceptedBinary(t *testing.T, more string) string {
	dir := t.TempDir()
	journal := fmt.Sprintf(`{"phase":"running","confirmed":true,"old":%q,"new":%q,"old_version":"4.11.2","new_version":"4.12.0"%s}`,
		archive.DigestOf([]byte("old")), archive.DigestOf([]byte("new")), more)
	for name, text := range map[string]string{"provd": "new", ".provd.previous": "old", ".provd.upgrade.json": journal} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Join(dir, "provd")
}

// refuseConnections refuses every connection, so that the made-up endpoints are not dialled on the real network.
func refuseConnections(c *Config) {
	refuse := func(_ context.Context, network, _ string) (net.Conn, error) {
		return nil, &net.OpError{Op: "dial", Net: network, Err: syscall.ECONNREFUSED}
	}
	c.Connect = func(_ context.Context, target Target) (httpapi.ClientConfig, error) {
		client := &http.Client{Transport: &http.Transport{DialContext: refuse}}
		return httpapi.ClientConfig{Servers: target.Endpoints, HTTP: client}, nil
	}
}

func TestPutBackOfAnAcceptedBinary(t *testing.T) {
	const warning = "put-back does not check quorum"
	committed := func(s *script) {
		s.Begin.Run["committed_at"], s.Begin.Run["committed_by"] = "2026-11-22T12:30:00Z", "jane"
	}
	for name, c := range map[string]struct {
		setup
		journal string
		code    int
		want    string
		lies    string
	}{
		"standalone":               {setup{single: true, args: []string{"--yes"}}, "", CodeNeedsHands, "4.12.0 is kept as", "old"},
		"cluster by its endpoints": {setup{args: []string{"--yes"}}, "", CodeNeedsHands, warning, "old"},
		"cluster by its journal": {setup{single: true, args: []string{"--yes"}}, `,"guard":{"others":["m2:1"]}`,
			CodeNeedsHands, warning, "old"},
		"cluster, asked": {setup{width: 80, stdin: "n\n"}, "", CodeRefused, warning, "new"},
		"nobody to ask":  {setup{single: true}, "", CodeUsage, "/provd --yes", "new"},
		"irreversible": {setup{args: []string{"--yes"}}, `,"no_way_back":true`, CodeRefused,
			"(NoWayBack). Nothing was changed. do install a fixed release", "new"},
		"committed while it was down": {setup{script: "cluster-finished", change: committed, args: []string{"--yes"}}, "", CodeRefused,
			"committed by jane at 2026-11-22T12:30:00Z (Committed)", "new"},
	} {
		t.Run(name, func(t *testing.T) {
			path := acceptedBinary(t, c.journal)
			c.args = append([]string{"upgrade", "put-back", "--program", path}, c.args...)
			if c.script == "" {
				c.config = refuseConnections
			}
			r := run(t, c.setup)
			text := strings.Join(strings.Fields(r.text()), " ")
			lies, _ := os.ReadFile(path)
			if r.code != c.code || !strings.Contains(text, c.want) || string(lies) != c.lies ||
				name == "standalone" && strings.Contains(text, warning) {
				t.Errorf("exit code %d, want %d; %s is in place: %s\nwant %q", r.code, c.code, lies, text, c.want)
			}
		})
	}
}

// The command does not suggest starting a binary that has just refused its data.
func TestPutBackReportsThatTheBinaryHasExited(t *testing.T) {
	p := &putback.Plan{To: "4.11.2"}
	for refused, want := range map[string]string{
		"":                   "4.11.2, but it is not running yet; start the server",
		"they have schema 2": "4.11.2, which has exited",
	} {
		if got := startedText(p, putback.Outcome{Refused: refused}); got != want {
			t.Errorf("refused %q: %q, want %q", refused, got, want)
		}
	}
}
