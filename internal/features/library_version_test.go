package features

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

func TestLibraryVersionHeadsTheChangelog(t *testing.T) {
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	if err != nil {
		t.Fatal(err)
	}

	newest := regexp.MustCompile(`(?m)^## (\d\S*) \(\d{4}-\d\d-\d\d`).FindSubmatch(changelog)

	if newest == nil || string(newest[1]) != LibraryVersion {
		t.Errorf("the newest release in CHANGELOG.md is %q, but LibraryVersion is %s", newest, LibraryVersion)
	}
}

func TestLibraryOf(t *testing.T) {
	tests := []struct {
		name, listed, want string
		wantTooOld         bool
	}{
		{name: "this version", listed: "waves " + Label, want: LibraryVersion},
		{name: "the oldest", listed: "leaderlast(" + OldestLibrary + ")", want: OldestLibrary},
		{name: "a later release", listed: "waves leaderlast(0.10.0-rc.1) other", want: "0.10.0-rc.1"},
		{name: "an older number", listed: "leaderlast(0.6.9)", want: "0.6.9", wantTooOld: true},
		{name: "no features", listed: "", want: "", wantTooOld: true},
		{name: "no number", listed: "waves watch drain", want: "", wantTooOld: true},
		{name: "a number with an escape sequence", listed: "leaderlast(0.8.0-\x1b[2J)", want: "", wantTooOld: true},
	}
	for _, test := range tests {
		got := LibraryOf(strings.Fields(test.listed)...)

		if got != test.want || TooOld(got) != test.wantTooOld {
			t.Errorf("%s: got %q, too old: %t; want %q, %t", test.name, got, TooOld(got), test.want, test.wantTooOld)
		}
	}
}
