package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradetest"
)

// orderAt places an order, and returns the version that has taken it.
func orderAt(ctx context.Context, addr string) (version string, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+addr+"/orders?item=tea", nil)
	if err != nil {
		return "", err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return "", err
	}
	defer res.Body.Close()
	answer, err := io.ReadAll(res.Body)
	_, version, taken := strings.Cut(strings.TrimSpace(string(answer)), "taken by shop ")
	if !taken {
		return "", fmt.Errorf("%s: %s (error: %v)", res.Status, answer, err)
	}
	return version, nil
}

// rehearseFleet rehearses three members. It returns how many members of each version each step has checked, and the
// version that has led in each step.
func rehearseFleet(t *testing.T, migrates bool) (checked map[string]int, leaders map[string]string) {
	t.Parallel()
	settings := quick
	settings.Fleet, settings.Heartbeat = strings.ToLower(rand.Text()), leaderHeartbeat
	text, err := json.Marshal(settings)
	check(t, err)
	files := map[string]string{"release.pub": "{key}"}
	if migrates {
		files[irreversible.file(v1)] = ""
	}
	checked, leaders = map[string]int{}, map[string]string{}
	seen := map[string]bool{}
	upgradetest.Rehearse(t, upgradetest.Rehearsal{
		Old: builds.Binary(t, v0), New: builds.Binary(t, v1), Members: 3, Files: files, SkipRollback: migrates,
		Env: []string{
			"SHOP_ADDR={addr}", "DATABASE_URL=" + sharedPostgres(t).URL(), rehearsalVariable + "=" + string(text),
		},
		Request: func(ctx context.Context, addr string) error { _, err := orderAt(ctx, addr); return err },
		Check: func(ctx context.Context, step upgradetest.Step) error {
			version, err := orderAt(ctx, step.Addr)
			if err != nil {
				return err
			}
			if !seen[step.Name+step.Addr] {
				seen[step.Name+step.Addr] = true
				checked[step.Name+" "+version]++
			}
			leaders[step.Name], err = orderAt(ctx, step.Leader)
			return err
		},
	})
	return checked, leaders
}

func TestRehearseFleet(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	checked, leaders := rehearseFleet(t, false)
	if diff := cmp.Diff(map[string]int{
		"start " + v0: 3, "old leader " + v0: 1, "old leader " + v1: 2, "new leader " + v0: 1, "new leader " + v1: 2,
		"upgrade " + v1: 3, "restart " + v1: 3, "rollback " + v0: 3, "second upgrade " + v1: 3,
	}, checked); diff != "" {
		t.Errorf("checked members (-want +got):\n%s", diff)
	}
	if leaders["old leader"] != v0 || leaders["new leader"] != v1 {
		t.Errorf("the leaders had the versions %v", leaders)
	}
}

// Members that a migration has taken out of service are not asked for data.
func TestRehearseMigration(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	if checked, _ := rehearseFleet(t, true); checked["old leader "+v0] > 0 || checked["upgrade "+v1] != 3 {
		t.Errorf("checked members: %v", checked)
	}
}
