package decide

import (
	"errors"
	"strings"
	"testing"

	"github.com/kballard/go-shellquote"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// The suggested command for excluding a member can be pasted into a shell, whatever the member's ID is.
func TestExcludeCommandIsQuoted(t *testing.T) {
	for _, id := range []string{"m1", "127.0.0.1:4112", "[::1]:4112", "rack 3's"} {
		_, command, _ := strings.Cut(orRetryWithout(id), " is permanently removed, ")

		words, err := shellquote.Split(command)
		if err != nil || len(words) != 3 || words[2] != id {
			t.Errorf("a shell splits %q into %q, %v; want three words that end in %q", command, words, err, id)
		}
	}
}

// If a run is refused because members are down, the refusal explains how to exclude them, where that is possible.
func TestRefusalSuggestsExclusion(t *testing.T) {
	for _, c := range []struct {
		launch Launch
		want   string
	}{
		{Launch{Rollback: true}, "if m2 and m3 are permanently removed, rollback --forget m2 --forget m3"},
		{Launch{Retry: true}, "if m2 and m3 are permanently removed, retry --forget m2 --forget m3"},
		{Launch{}, "if m2 and m3 are permanently removed, start --forget m2 --forget m3"},
	} {
		v := three()
		v.Members[1].Healthy = false
		v.Members[2].Healthy = false

		err := v.Startable(c.launch)

		var refusal *api.Refusal
		if !errors.As(err, &refusal) || refusal.Reason != "MemberUnhealthy" {
			t.Fatalf("Startable(%+v) = %v, want a refusal for MemberUnhealthy", c.launch, err)
		}
		if _, got, _ := strings.Cut(refusal.Remedy, "; or, "); got != c.want {
			t.Errorf("Startable(%+v) suggests %q, want %q", c.launch, got, c.want)
		}
	}
}
