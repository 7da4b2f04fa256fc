package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// runMembers runs "raftkvd members" with these servers.
func runMembers(t *testing.T, servers ...http.HandlerFunc) string {
	t.Helper()
	token := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(token, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := membersCommand()
	args := []string{"--token-file", token}
	for _, h := range servers {
		s := httptest.NewServer(h)
		t.Cleanup(s.Close)
		args = append(args, "--endpoint", s.URL)
	}
	var out strings.Builder
	cmd.SetArgs(args)
	cmd.SetOut(&out)
	if err := cmd.ExecuteContext(t.Context()); err != nil {
		t.Errorf("%v\n%s", err, out.String())
	}
	return out.String()
}

// membersHandler returns a handler that lists the members m1, m2 and m3. If leads is set, m2 is the leader.
func membersHandler(by string, leads, inTouch bool, healthy ...string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		list := []map[string]any{}
		for _, id := range []string{"m1", "m2", "m3"} {
			role := "voter"
			if id == "m2" && leads {
				role = "leader"
			}
			list = append(list, map[string]any{"id": id, "role": role, "healthy": strings.Contains(strings.Join(healthy, " "), id)})
		}
		_ = json.NewEncoder(w).Encode(map[string]any{"members": list, "by": by, "in_touch": inTouch})
	}
}

// A member that has just restarted does not know any member's health. The command must not report members as down for
// that.
func TestMembersFromRestartedMember(t *testing.T) {
	back := membersHandler("m1", true, false)
	if out := runMembers(t, back, membersHandler("m2", true, true, "m1", "m2", "m3")); strings.Count(out, " up ") != 3 {
		t.Errorf("the other one knows better:\n%s", out)
	}
	out := runMembers(t, back, membersHandler("m2", true, true, "m2", "m3"))
	if strings.Contains(out, "no answer") || !strings.Contains(out, "m1 runs, and is not in touch") {
		t.Errorf("m1 has answered:\n%s", out)
	}
	out = runMembers(t, back)
	if strings.Count(out, " up ") != 1 || !strings.Contains(out, "m1 is not in touch with the leader yet") {
		t.Errorf("it does not say that it knows nothing:\n%s", out)
	}
	if out := runMembers(t, membersHandler("m1", false, false), membersHandler("m3", false, false)); strings.Count(out, " up ") != 2 || !strings.Contains(out, "No member leads") {
		t.Errorf("two have answered, and nobody leads:\n%s", out)
	}
}

// A member that accepts connections and does not answer is not waited for.
func TestMembersWhileOneHangs(t *testing.T) {
	var left atomic.Bool
	hangs := func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		left.Store(true)
	}
	out := runMembers(t, hangs, func(w http.ResponseWriter, r *http.Request) {
		if left.Load() {
			t.Error("the next one is asked only after the first was given up")
		}
		membersHandler("m2", true, true, "m2", "m3")(w, r)
	})
	if strings.Count(out, " up ") != 2 {
		t.Errorf("it is not listed who is there:\n%s", out)
	}
}
