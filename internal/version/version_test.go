package version

import "testing"

func TestCompare(t *testing.T) {
	const unknown = 9
	for _, c := range []struct {
		a, b string
		want int
	}{
		{"1.2.0", "1.2.0", 0},
		{"v1.2.0", "1.2.0", 0},
		{"1.2", "1.2.0", 0},
		{"1.9.0", "1.10.0", -1},
		{"1.2.3", "1.2.3.1", -1},
		{"2.0.0", "10.0.0", -1},
		// Semantic versions.
		{"1.2.0-rc.1", "1.2.0", -1},
		{"1.2.0-rc.2", "1.2.0-rc.10", -1},
		{"1.2.0-alpha", "1.2.0-beta", -1},
		{"1.2.0+build.5", "1.2.0+build.7", unknown},
		{"1.2.0", "1.2.0+build.7", unknown},
		{"1.2.0+build.7", "1.3.0+build.5", -1},
		{"1.2.0-1", "1.2.0", unknown}, // of a package, or before the release
		{"1.2.0-1", "1.2.0-2", -1},
		{"1.2.0rc1", "1.2.0", unknown},
		// Numbers in a suffix are numbers, and only words with an agreed order are compared.
		{"1.1.0-rc9", "1.1.0-rc10", -1},
		{"1.1.0-RC9", "1.1.0-rc.10", -1},
		{"1.1.0-beta-12", "1.1.0-rc1", -1},
		{"1.1.0-rc", "1.1.0-rc.1", -1},
		{"1.1.0-p9", "1.1.0-p10", -1},
		{"1.1.0-nightly.20261122", "1.1.0-nightly.20261201", -1},
		{"1.1.0-dev", "1.1.0", -1},
		{"1.1.1-0.20261122120000-abcdefabcdef", "1.1.1", -1},
		{"1.1.0-dev", "1.1.0-beta", unknown},
		{"1.1.0-rc1", "1.1.0-rc.1", unknown},
		{"1.1.0-rc1", "1.1.0-rc1-ee", unknown},
		{"1.1.0-hotfix", "1.1.0", unknown},
		{"1.1.0-p1", "1.1.0", unknown},
		{"1.1.0-SNAPSHOT-9c1d2e3", "1.1.0-SNAPSHOT-12ab34c", unknown},
		// git describe: commits after a tag are newer than the tag.
		{"v1.2.0", "v1.2.0-5-gabc1234", -1},
		{"v1.2.0-5-gabc1234", "v1.2.0-14-g1234abc", -1},
		{"v1.2.0-14-g1234abc", "v1.3.0", -1},
		{"v1.2.0-rc.1-5-gabc1234", "v1.2.0", -1},
		{"v1.2.0-5-gabc1234", "v1.2.0-5-g1234abc", unknown},
		{"v1.2.0", "v1.2.0-dirty", unknown},
		{"v1.2.0-dirty", "v1.3.0", -1},
		{"abc1234", "1.2.0", unknown},
		{"main", "release", unknown},
		// Dates.
		{"2026.11.22", "2026.12.1", -1},
		{"2026-11-22", "2026-12-01", -1},
		{"20261122", "20261201", -1},
		{"2026-11-22", "2026.11.22", 0},
		{"2026.11.22", "1.2.0", unknown}, // the scheme has changed
		{"v0.0.0-20261122120000-abcdefabcdef", "v0.0.0-20261201120000-abcdefabcdef", -1},
		{"", "1.2.0", unknown},
		{"99999999999999999999", "1", unknown},
	} {
		for _, turned := range []bool{false, true} {
			a, b, want := c.a, c.b, c.want
			if turned {
				a, b = b, a
				if want != unknown {
					want = -want
				}
			}
			got, ok := Compare(a, b)
			if !ok {
				got = unknown
			}
			if got != want {
				t.Errorf("%q and %q: %d, want %d", a, b, got, want)
			}
		}
	}
}

// Counters are in the order of their versions, and exact in every JSON reader.
func TestCounter(t *testing.T) {
	rising := []string{"0.0.1-alpha", "0.0.1", "0.1", "v1.4.2-alpha.2999", "1.4.2-beta", "1.4.2-beta0", "1.4.2-rc9", "1.4.2-rc.10",
		"1.4.2-rc2999", "1.4.2+build.7", "1.4.9999", "1.5.0-alpha", "1.9999.9999", "2.0.0", "2026.12.26", "8999.9999.9999"}
	last := uint64(0)
	for i, v := range rising {
		counter, ok := Counter(v)
		if !ok || counter <= last || counter > 1<<53 {
			t.Errorf("%s has the counter %d (%v), after %d", v, counter, ok, last)
		}
		if order, known := Compare(rising[max(0, i-1)], v); known && order > 0 {
			t.Errorf("Compare says that %s is older than %s", v, rising[i-1])
		}
		last = counter
	}
	if counter, _ := Counter("1.4.2"); counter != 1000400029999 {
		t.Errorf("1.4.2 has the counter %d: feeds that are published have another", counter)
	}
	for _, v := range []string{"", "main", "1.2.3.4", "20261226", "9000.0.0", "1.10000.0", "1.0.10000", "1.2.0-rc.3000", "1.2.0-rc.x",
		"1.2.0-5-gabc1234", "1.2.0-0-gabc1234", "1.2.0-dirty", "1.2.1-SNAPSHOT-abc1234", "1.2.0-1", "1.2.0-hotfix", "1.2.0--"} {
		if counter, ok := Counter(v); ok {
			t.Errorf("%q has the counter %d", v, counter)
		}
	}
}
