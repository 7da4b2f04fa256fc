package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/committest"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradetest"
)

func TestUpgrade(t *testing.T) {
	rehearseCluster(t, "HEAD")
}

func TestUpgradeFromReleased(t *testing.T) {
	rehearseCluster(t, committest.Oldest)
}

func TestExistingUpgradeDirIsKept(t *testing.T) {
	data := t.TempDir()
	if got := existingUpgradeDir(data); got != "" {
		t.Errorf("without such a directory: %q, want the default", got)
	}

	want := filepath.Join(data, "upgrades")
	if err := os.Mkdir(want, 0o700); err != nil {
		t.Fatal(err)
	}
	if got := existingUpgradeDir(data); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// rehearseCluster upgrades three members from revision to the working tree, and verifies that no write is lost.
func rehearseCluster(t *testing.T, revision string) {
	tiertest.Need(t, tiertest.Proof)
	hosttest.Needs(t, exec.Command("git", "cat-file", "-e", revision+":./main.go").Run() == nil, "the Git history")

	args := []string{"-id={member}", "-http={addr}", "-members={peers:{member}={host}:7000}", "-min-healthy=1s"}
	tlsFlags := []string{"-tls-ca={certs}/ca.pem", "-tls-cert={certs}/member.pem", "-tls-key={certs}/member.key"}
	written := 0
	upgradetest.Rehearse(t, upgradetest.Rehearsal{
		Revision: revision,
		Members:  3,
		Args:     append(args, tlsFlags...),
		Files:    map[string]string{"release.pub": "{key}"},
		Request:  func(ctx context.Context, addr string) error { return put(ctx, addr, "load", "x") },
		Check: func(ctx context.Context, step upgradetest.Step) error {
			for i := range written {
				if got, err := get(ctx, step.Addr, fmt.Sprint(i)); err != nil || got != fmt.Sprint("value ", i) {
					return fmt.Errorf("key %d has %q (error: %v)", i, got, err)
				}
			}
			err := put(ctx, step.Leader, fmt.Sprint(written), fmt.Sprint("value ", written))
			if err == nil {
				written++
			}
			return err
		},
	})
}

func get(ctx context.Context, addr, key string) (string, error) {
	return send(ctx, http.MethodGet, addr, "/"+key, "")
}

func put(ctx context.Context, addr, key, value string) error {
	_, err := send(ctx, http.MethodPut, addr, "/"+key, value)
	return err
}

func send(ctx context.Context, method, addr, path, body string) (string, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://"+addr+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	answer := strings.TrimSpace(string(text))
	if err == nil && res.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", res.Status, answer)
	}
	return answer, err
}
