package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradetest"
)

func TestUpgrade(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	hosttest.Needs(t, exec.Command("git", "cat-file", "-e", "HEAD:./main.go").Run() == nil, "the Git history")
	rehearseCluster(t)
}

func rehearseCluster(t *testing.T) {
	written := 0
	upgradetest.Rehearse(t, upgradetest.Rehearsal{
		Revision: "HEAD", Members: 3,
		Args: []string{"-id={member}", "-http={addr}", "-members={peers:{member}={host}:7000}",
			"-tls-ca={certs}/ca.pem", "-tls-cert={certs}/member.pem", "-tls-key={certs}/member.key",
			"-min-healthy=1s"},
		Files:   map[string]string{"release.pub": "{key}"},
		Request: func(ctx context.Context, addr string) error { return put(ctx, addr, "load", "x") },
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
