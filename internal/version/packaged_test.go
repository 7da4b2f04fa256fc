package version

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

func TestPackageVersionsAreOrdered(t *testing.T) {
	rising := []string{
		"1.0.1", "1.9+dfsg-1~bpo12+1", "1.10-2.el9_4", "1.11rc1", "2.0.0~beta", "2.0.0~git20261122.9c1d2e3",
		"2.0.0~git20261201.12ab34c", "2.0.0~rc9", "2.0.0~rc10", "2.0.0-1~bpo12+1", "2.0.0-1", "2.0.1~rc1-1", "3~rc1",
		"1:0.9-1", "1:1.0-1", "1:1.0-1+deb12u1", "1:1.0-2", "1:2.0-1", "2:0.1", "10:0.1",
	}
	for i, older := range rising {
		for _, newer := range rising[i+1:] {
			if order, ok := Compare(older, newer); !ok || order >= 0 {
				t.Errorf("%s and %s: %d, %v", older, newer, order, ok)
			}
		}
	}
}

func TestOtherPairsStayUnordered(t *testing.T) {
	for _, pair := range [][2]string{
		// Commit IDs.
		{"1abc234", "2abc234"}, {"12e4", "2.0~rc1"}, {"1234567", "2.0~rc1"}, {"9c1d2e3-dirty", "2.0~rc1"},
		{"abc1234", "1:1.0"}, {"1:9c1d2e3", "1:12ab34c"}, {"1.0~git9c1d2e3", "1.0~git12ab34c"},
		// dpkg and rpm disagree.
		{"1.0.rc1", "1.0.1~rc1"}, {"1.0+5", "1.0.1~rc1"}, {"1:1.0-a", "1:1.0-1"},
		// They agree, but would contradict the order of semantic versions, in which 1.0 equals 1.0.0.
		{"1.0", "1.0.0~rc1"}, {"1.0", "1.0-a~1"}, {"1.0-1", "1.0"}, {"1.0+b1", "1.0+b2"},
		// Another scheme.
		{"2026.11~rc1", "1.0"}, {"v1.0", "2.0~rc1"},
	} {
		if order, ok := Compare(pair[0], pair[1]); ok || order != 0 {
			t.Errorf("%q: %d, %v", pair, order, ok)
		}
	}
}

// randomVersions returns versions that are often alike, so that their suffixes matter.
func randomVersions(t *testing.T, n int) []string {
	random := rand.New(rand.NewPCG(uint64(tiertest.Seed(t)), 0))
	pick := func(words ...string) string { return words[random.IntN(len(words))] }
	suffix := func() string {
		return pick("", "", "", "~", "~rc1", "~rc10", "~rc.2", "~beta", "~~", "+b1", "+5", "rc1", ".rc1", "a", "^git1", "_1", ".~a")
	}

	versions := make([]string, n)
	for i := range versions {
		versions[i] = pick("", "", "", "", "0:", "1:") + pick("1", "1.0", "1.0", "1.0", "1.0.0", "1.0.1", "1.01", "1.10") + suffix()
		versions[i] += pick("", "", "-rc1", "-rc1-2", "-1", "-2", "-10", "-1"+suffix(), "-a"+suffix())
	}
	return versions
}

// Every order that the rules for packages add is that of the real tools.
func TestPackageOrderIsThatOfDpkgAndRPM(t *testing.T) {
	tiertest.Slow(t)
	versions := randomVersions(t, 1000)
	var pairs strings.Builder // a line for each pair, the older version first
	for i, a := range versions[1:] {
		b := versions[i]
		if _, ok := compareReleases(a, b); ok || a == b {
			continue
		}
		if order, _ := Compare(a, b); order < 0 {
			fmt.Fprintln(&pairs, a, b)
		} else if order > 0 {
			fmt.Fprintln(&pairs, b, a)
		}
	}
	if n := strings.Count(pairs.String(), "\n"); n < 300 {
		t.Fatalf("only %d pairs are ordered", n)
	}

	// Each script prints the pairs that its tool orders differently. dpkg warns of the characters that only rpm allows.
	for tool, script := range map[string]string{
		"dpkg": `while read -r a b; do dpkg --compare-versions "$a" lt "$b" 2>/dev/null || echo "$a $b"; done`,
		"rpm": `rpm --eval '%{lua: for line in io.lines() do
			local a, b = line:match("(.*) (.*)")
			if rpm.vercmp(a, b) ~= -1 then print(line .. "; ") end
		end}'`,
	} {
		t.Run(tool, func(t *testing.T) {
			hosttest.Tool(t, tool)
			control := "2.0 1.0"
			cmd := exec.Command("sh", "-c", script)
			cmd.Stdin = strings.NewReader(pairs.String() + control + "\n")
			out, err := cmd.CombinedOutput()
			if got := strings.Trim(string(out), "; \n"); err != nil || got != control {
				t.Errorf("want only the wrong pair %q (%v):\n%s", control, err, out)
			}
		})
	}
}

// Feeds and fleets compare versions of mixed kinds, so no version may be older than itself by way of others.
func TestOrderHasNoCycles(t *testing.T) {
	versions := randomVersions(t, 250)
	atMost := make([][]bool, len(versions))
	for i, a := range versions {
		for _, b := range versions {
			atMost[i] = append(atMost[i], AtMost(a, b))
		}
	}
	for via := range versions {
		for i := range versions {
			for j := range versions {
				atMost[i][j] = atMost[i][j] || atMost[i][via] && atMost[via][j]
			}
		}
	}

	for i, a := range versions {
		for j, b := range versions {
			if order, _ := Compare(a, b); order > 0 && atMost[i][j] {
				t.Fatalf("%s is newer than %s, and also at most as new", a, b)
			}
		}
	}
}
