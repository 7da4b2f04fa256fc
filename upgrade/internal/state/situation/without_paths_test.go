package situation

import "testing"

// WithoutPaths replaces an absolute path, and keeps the punctuation around it.
func TestWithoutPaths(t *testing.T) {
	for text, want := range map[string]string{
		"open /var/lib/kvd/x: denied":         "open a path of the server: denied",
		"There is no room in /srv/kvd.":       "There is no room in a path of the server.",
		"There is no room in /data.":          "There is no room in a path of the server.",
		`stat "/data": no such file`:          `stat "a path of the server": no such file`,
		"seen (/proc/1/exe) and 1/2 of 3 / 4": "seen (a path of the server) and 1/2 of 3 / 4",
	} {
		if got := WithoutPaths(text); got != want {
			t.Errorf("WithoutPaths(%q) = %q, want %q", text, got, want)
		}
	}
}

// URLs, platforms and versions are not paths of a server.
func TestWithoutPathsKeepsOtherText(t *testing.T) {
	for _, text := range []string{
		"bin/linux/amd64/kvd, https://a:1/b/c",
		"m1 verified kvd 1.2.0, signed by 9F2C",
	} {
		if got := WithoutPaths(text); got != text {
			t.Errorf("WithoutPaths(%q) = %q, want it unchanged", text, got)
		}
	}
}
