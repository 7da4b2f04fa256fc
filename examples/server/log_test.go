package main

import (
	"encoding/json"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// With --log-json each line of the log is an object, also that of the next version, and the
// steps of an upgrade have the names there that docs/reference/monitoring.md promises.
func TestLogJSON(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	k := startKVD(t, kvdConfig{args: []string{"--log-json"}})
	k.upgrade("1.1.0", 2)
	k.await(0, `"run.finished"`)
	seen := map[string]string{}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, text := range k.lines {
		var line struct {
			Level   string `json:"@level"`
			Message string `json:"@message"`
			Run     string `json:"run"`
		}
		if err := json.Unmarshal([]byte(text), &line); err != nil {
			t.Errorf("%v: %s", err, text)
		}
		if line.Run != "" {
			seen[line.Message] = line.Level
		}
	}
	for _, name := range []string{"run.started", "member.done", "run.finished"} {
		if seen[name] != "info" {
			t.Errorf("%s is not there, or of another level: %q", name, seen)
		}
	}
}
