package feed

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
	"unicode"

	"aead.dev/minisign"
	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

func newKey(t testing.TB) archive.PrivateKey {
	key, err := archive.GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func sample() Feed {
	day := time.Date(2026, 12, 26, 0, 0, 0, 0, time.UTC)
	return Feed{Format: Format, Product: "kvd", Serial: 7, Issued: day, Expires: day.AddDate(0, 6, 0), Releases: []Release{{
		Version: "1.4.2", Counter: 12, Published: day, Channels: []string{Stable}, Notes: "Faster.\nuntrusted comment: no signature",
		Required: true, Withdrawn: "slow", Archives: []Archive{
			{Platforms: []string{"linux/amd64", "linux/arm64"}, Path: "1.4.2/all.zip", Size: 9, SHA256: strings.Repeat("a", 64)},
			{Platforms: []string{"linux/amd64"}, Path: "1.4.2/amd64.zip", Size: 5, SHA256: strings.Repeat("b", 64)},
		},
	}}}
}

func sign(t testing.TB, f Feed, keys ...archive.PrivateKey) []byte {
	file, err := Sign(f, keys)
	if err != nil {
		t.Fatal(err)
	}
	return file
}

// signRaw signs any text, as a maintainer with another tool might.
func signRaw(t testing.TB, payload string, key archive.PrivateKey) []byte {
	text, _ := key.Text("")
	var private minisign.PrivateKey
	if err := private.UnmarshalText([]byte(strings.TrimSpace(text))); err != nil {
		t.Fatal(err)
	}
	return append([]byte(payload+"\n"), hashed([]byte(payload+"\n")).Sign(private)...)
}

func reason(err error) string {
	var no *api.Refusal
	if errors.As(err, &no) && no.Remedy != "" {
		return no.Reason
	}
	return "no refusal"
}

// One trusted key is enough, however the file was saved.
func TestOpen(t *testing.T) {
	old, next := newKey(t), newKey(t)
	file := sign(t, sample(), old, next)
	for name, saved := range map[string][]byte{
		"as written": file, "CRLF": bytes.ReplaceAll(file, []byte("\n"), []byte("\r\n")), "BOM": append([]byte("\ufeff"), file...),
		"no last line end": bytes.TrimSpace(file), "blank lines": append(bytes.Clone(file), "\n\n"...),
	} {
		for _, key := range []archive.PrivateKey{old, next} {
			s, err := Open(saved, "kvd", []archive.PublicKey{key.Public()})
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			if diff := cmp.Diff(sample(), s.Feed); diff != "" || !bytes.Equal(s.File, file) {
				t.Errorf("%s: %s", name, diff)
			}
		}
	}
}

func TestRefusedByName(t *testing.T) {
	key := newKey(t)
	file := sign(t, sample(), key)
	s, err := Open(file, "kvd", []archive.PublicKey{key.Public()})
	if err != nil {
		t.Fatal(err)
	}
	resigned := func(old, new string) []byte { return signRaw(t, strings.Replace(string(s.Payload), old, new, 1), key) }
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"empty":               {nil, "FeedCutOff"},
		"unsigned":            {s.Payload, "FeedCutOff"},
		"edited":              {bytes.Replace(file, []byte(`"slow"`), []byte(`""`), 1), "FeedUntrusted"},
		"another key":         {sign(t, sample(), newKey(t)), "FeedUntrusted"},
		"halves of two":       {append(bytes.Clone(s.Payload), signRaw(t, "{}", key)[3:]...), "FeedUntrusted"},
		"login page":          {[]byte("\n<!DOCTYPE html><title>Log in</title>" + strings.Repeat(" ", MaxSize*2)), "WebPage"},
		"an archive":          {[]byte("PK\x03\x04"), "FeedInvalid"},
		"oversized":           {append([]byte("{"+strings.Repeat(" ", MaxSize)), file[1:]...), "FeedTooLarge"},
		"another product":     {resigned(`"kvd"`, `"dns"`), "FeedInvalid"},
		"a newer format":      {resigned(`"feed": 1`, `"feed": 2`), "FeedInvalid"},
		"a path that climbs":  {resigned(`1.4.2/all.zip`, `../all.zip`), "FeedInvalid"},
		"a URL of a file":     {resigned(`"size": 9`, `"url": "file://x/y", "size": 9`), "FeedInvalid"},
		"an escape in a name": {resigned(`"1.4.2"`, `"1.4.2\u001b[2J"`), "FeedInvalid"},
		"a later field":       {resigned(`"serial"`, `"later": [1], "serial"`), "no refusal"},
	} {
		if _, err := Open(c.file, "kvd", []archive.PublicKey{key.Public()}); reason(err) != c.want {
			t.Errorf("%s: %v, want %s", name, err, c.want)
		}
	}
	for n := range len(file) - 1 {
		if _, err := Open(file[:n], "kvd", []archive.PublicKey{key.Public()}); reason(err) != "FeedCutOff" {
			t.Fatalf("cut after %d of %d bytes: %v", n, len(file), err)
		}
	}
}

func TestMinisignVerifiesIt(t *testing.T) {
	tool, key, dir := hosttest.Tool(t, "minisign"), newKey(t), t.TempDir()
	s, err := Open(sign(t, sample(), key), "", []archive.PublicKey{key.Public()})
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "feed")
	if err := errors.Join(os.WriteFile(path, s.Payload, 0o600), os.WriteFile(path+".minisig", s.File[len(s.Payload):], 0o600)); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.Command(tool, "-V", "-P", key.Public().String(), "-m", path).CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestSmallestArchiveForAll(t *testing.T) {
	for platforms, want := range map[string]string{
		"linux/amd64": "1.4.2/amd64.zip", "linux/amd64/v3": "1.4.2/amd64.zip", "linux/amd64 linux/arm64": "1.4.2/all.zip", "linux/arm": "",
	} {
		if a, _ := sample().Releases[0].For(strings.Fields(platforms)); a.Path != want {
			t.Errorf("for %s: %q, want %q", platforms, a.Path, want)
		}
	}
}

// FuzzOpen gives the parser each input both raw and signed. An accepted feed has only plain text, has no path outside
// its directory, and survives a round trip.
func FuzzOpen(f *testing.F) {
	key := newKey(f)
	keys := []archive.PublicKey{key.Public()}
	s, err := Open(sign(f, sample(), key), "", keys)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(string(s.Payload))
	f.Add(string(s.File))
	f.Add(strings.NewReplacer("Faster.", `\u001b[2J\u202e\u0007\r`, "slow", `\u0000`).Replace(string(s.Payload)))
	f.Fuzz(func(t *testing.T, text string) {
		if got, err := Open([]byte(text), "", keys); err == nil && !bytes.Equal(got.Payload, s.Payload) {
			t.Fatal("a feed that nobody has signed is accepted")
		}
		got, err := Open(signRaw(t, text, key), "", keys)
		if err != nil {
			if reason(err) == "no refusal" {
				t.Fatal(err)
			}
			return
		}
		for _, r := range got.Releases {
			if strings.ContainsFunc(r.Version+r.Withdrawn+strings.ReplaceAll(r.Notes, "\n", ""), func(r rune) bool { return !unicode.IsPrint(r) }) {
				t.Errorf("%+q is no plain text", []string{r.Version, r.Withdrawn, r.Notes})
			}
			for _, a := range r.Archives {
				if !filepath.IsLocal(a.Path) {
					t.Errorf("%q leaves the folder", a.Path)
				}
			}
		}
		file, err := Sign(got.Feed, []archive.PrivateKey{key})
		if err != nil {
			return // it may have grown too large
		}
		if again, err := Open(file, "", keys); err != nil || len(again.Releases) != len(got.Releases) || again.Serial != got.Serial {
			t.Errorf("it does not read back: %v", err)
		}
	})
}
