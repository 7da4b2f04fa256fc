package situation

import "testing"

// URLs, platforms and numbers are no paths of a server.
func TestWithoutPaths(t *testing.T) {
	for in, want := range map[string]string{
		"open /var/lib/kvd/x: denied":           "open a path of the server: denied",
		"There is no room in /srv/kvd.":         "There is no room in a path of the server.",
		"There is no room in /data.":            "There is no room in a path of the server.",
		`stat "/data": no such file`:            `stat "a path of the server": no such file`,
		"bin/linux/amd64/kvd, https://a:1/b/c":  "bin/linux/amd64/kvd, https://a:1/b/c",
		"seen (/proc/1/exe) and 1/2 of 3 / 4":   "seen (a path of the server) and 1/2 of 3 / 4",
		"m1 verified kvd 1.2.0, signed by 9F2C": "m1 verified kvd 1.2.0, signed by 9F2C",
	} {
		if got := WithoutPaths(in); got != want {
			t.Errorf("%q becomes %q", in, got)
		}
	}
}
