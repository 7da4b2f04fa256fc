package upgradecmd

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// An interrupt after a complete upload reports what the servers do with the archive.
func TestInterruptAfterTheUpload(t *testing.T) {
	makeArchive(t)
	data, err := os.ReadFile("provd-4.12.0.zip")
	if err != nil {
		t.Fatal(err)
	}
	digest := fmt.Sprintf("sha256:%x", sha256.Sum256(data))
	becomes := func(status, digest string) []change {
		return []change{{After: "9s", Status: map[string]any{"status": status}, Run: map[string]any{"id": "01JD7Q8Y7K3F", "archive_digest": digest}}}
	}
	for name, c := range map[string]struct {
		happens []change
		want    []string
	}{
		"the members go on": {becomes("staging", digest), []string{"the members continue staging it.", "Watch:  provd upgrade status --watch", "Remove it:  provd upgrade unstage"}},
		"it is staged":      {becomes("staged", digest), []string{"it is staged.", "Start it:  provd upgrade start", "Remove it:  provd upgrade unstage"}},
		"it runs":           {becomes("working", digest), []string{"The upgrade to this archive continues.", "Watch it:  provd upgrade status --watch"}},
		"not on record":     {nil, []string{"The upload is aborted, and the server discards it."}},
		"another is":        {becomes("staged", "sha256:aa"), []string{"The upload is aborted, and the server discards it."}},
		"nobody answers":    {[]change{{After: "9s", Down: []string{"m1", "m2", "m3"}}}, []string{"Whether the archive was staged is not known.", "Check:  provd upgrade status"}},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := start(t, setup{script: "cluster", width: 80, args: []string{"upgrade", "stage", "provd-4.12.0.zip"}, change: func(s *script) {
				s.Verify = "1h"
				s.AtOnce = c.happens
			}})
			time.Sleep(10 * time.Second)
			r.signals <- os.Interrupt
			r.wait(t)
			if r.code != CodeInterrupt {
				t.Errorf("%s: exit code %d", name, r.code)
			}
			for _, want := range c.want {
				if text := r.text(); !strings.Contains(text, want) {
					t.Errorf("%s: want %q:\n%s", name, want, text)
				}
			}
		})
	}
}
