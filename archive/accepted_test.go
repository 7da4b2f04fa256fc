package archive_test

import (
	"bytes"
	"io"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
	"github.com/leaderlast/leaderlast/internal/testsupport/archivertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/texttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// published is a signed release that the tests unpack and repack.
type published struct {
	policy  archive.Policy
	release archive.Release
	files   []archivertest.File
}

func publish(t testing.TB) published {
	t.Helper()
	key := newKey(t)
	var plain, signed bytes.Buffer
	open := func(text string) func() (io.ReadCloser, error) {
		return func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(text)), nil }
	}
	_, err := archive.Pack(&plain, archive.PackConfig{Manifest: archive.Manifest{Product: "server",
		Version: "1.2.0", Counter: 7}, Files: []archive.PackFile{
		{Name: serverPath, Open: open(server)}, {Name: "bin/linux/amd64/tool", Open: open("#!/bin/sh\n")},
		{Name: "LICENSE", Open: open("free")}, {Name: "empty", Open: open("")}, {Name: "site/.DS_Store",
			Open: open("listed, so it belongs to the release")},
	}})
	if err != nil {
		t.Fatal(err)
	}
	if err := archive.Sign(&signed, bytes.NewReader(plain.Bytes()), int64(plain.Len()), key, ""); err != nil {
		t.Fatal(err)
	}
	p := published{policy: archive.Policy{Product: "server", Program: "server",
		Platforms: []archive.Platform{linuxAMD64}, Keys: []archive.PublicKey{key.Public()}}}
	var contents map[string]string
	p.release, contents, err = p.check(t, signed.Bytes())
	if err != nil {
		t.Fatal(err)
	}
	h, err := archive.ReadHead(bytes.NewReader(signed.Bytes()), int64(signed.Len()))
	if err != nil {
		t.Fatal(err)
	}
	contents[archive.SumsName] = string(h.Sums)
	for name, text := range h.Signatures {
		contents[name] = string(text)
	}
	for _, name := range slices.Sorted(maps.Keys(contents)) {
		p.files = append(p.files, archivertest.File{Name: name, Content: contents[name]})
	}
	return p
}

// check checks an archive as a server does, and reads all of the release.
func (p published) check(t testing.TB, b []byte) (archive.Release, map[string]string, error) {
	t.Helper()
	s := &archivetest.Memory{}
	d, err := s.Put(t.Context(), "", bytes.NewReader(b))
	if err != nil {
		t.Fatal(err)
	}
	v, err := archive.Check(t.Context(), s, d, p.policy)
	if err != nil {
		return archive.Release{}, nil, err
	}
	r, contents := v.Release(), map[string]string{}
	for _, f := range r.Files {
		content, _, err := v.Open(t.Context(), f.Name)
		if err != nil {
			t.Fatal(err)
		}
		b, err := io.ReadAll(content)
		if err != nil {
			t.Fatal(err)
		}
		contents[f.Name] = string(b)
	}
	r.Archive, r.Size = "", 0 // these depend on the container
	return r, contents, nil
}

// compare fails the test unless this is the release that was published, byte for byte.
func (p published) compare(t testing.TB, r archive.Release, contents map[string]string) {
	t.Helper()
	if diff := cmp.Diff(p.release, r); diff != "" {
		t.Errorf("another release: %s", diff)
	}
	for _, f := range p.files {
		if content, ok := contents[f.Name]; ok && content != f.Content {
			t.Errorf("%s has other bytes", f.Name)
		}
	}
}

// within returns the files with folder prepended to their names.
func (p published) within(folder string) []archivertest.File {
	files := slices.Clone(p.files)
	for i := range files {
		files[i].Name = path.Join(folder, files[i].Name)
	}
	return files
}

// However an archive is repacked or damaged, it is either refused or yields exactly the published release.
func TestAcceptedIsTheSame(t *testing.T) {
	tiertest.Slow(t)
	p := publish(t)
	tools := slices.Sorted(maps.Keys(archivertest.Tools))
	harmless, seeds := uint64(0), uint64(150)
	if tiertest.Runs(t, tiertest.Proof) {
		seeds = 1500
	}
	// Little damage is harmless, and which seeds cause it depends on the key and on the output of compress/flate.
	// The test therefore continues until it has compared enough damaged archives.
	for seed := uint64(0); seed < seeds || harmless < seeds/50; seed++ {
		if seed == 30*seeds {
			t.Fatalf("only %d damaged archives were accepted in %d seeds: most of this tested nothing", harmless, seed)
		}
		r := rand.New(rand.NewPCG(seed, 0))
		files := p.files
		if r.IntN(2) == 0 {
			files = p.within([]string{"kvd-1.2.0", "a/b", "My Release"}[r.IntN(3)])
		}
		files = slices.Clone(files)
		r.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
		tool := tools[r.IntN(len(tools))]
		b := archivertest.Tools[tool](t, files)
		changed := r.IntN(4) > 0
		if changed {
			b = damage(r, b)
		}
		release, contents, err := p.check(t, b)
		switch {
		case err == nil:
			if changed {
				harmless++
			}
			p.compare(t, release, contents)
		case !changed:
			t.Errorf("refused: %v", err)
		}
		if t.Failed() {
			t.Fatalf("seed %d, %s", seed, tool)
		}
	}
}

// damage changes a few bytes, or takes some out, or puts some in.
func damage(r *rand.Rand, b []byte) []byte {
	b = slices.Clone(b)
	for range 1 + r.IntN(3) {
		at := r.IntN(len(b))
		switch r.IntN(4) {
		case 0:
			b = slices.Delete(b, at, min(len(b), at+1+r.IntN(8)))
		case 1:
			b = slices.Insert(b, at, make([]byte, 1+r.IntN(8))...)
		default:
			b[at] ^= 1 << r.IntN(8)
		}
	}
	return b
}

// However a text file is saved, typed or pasted, it either keeps its meaning or is refused.
func TestAcceptedTextsKeepTheirMeaning(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	key, h := newKey(t), goodHead(t)
	secret, err := key.Text("")
	if err != nil {
		t.Fatal(err)
	}
	const manifest = "{\n  \"product\": \"server\",\n  \"version\": \"1.2.0\",\n  \"counter\": 7\n}\n"
	sameMeaning := map[string]func(string) (bool, error){
		key.Public().Text(): func(text string) (bool, error) {
			got, err := archive.ParsePublicKey(text)
			return got == key.Public(), err
		},
		secret: func(text string) (bool, error) {
			got, err := archive.ParsePrivateKey(text, "")
			return got.Public() == key.Public(), err
		},
		manifest: func(text string) (bool, error) {
			h.setManifest(t, text)
			got, err := h.policy.CheckHead(h.Head)
			return got.Manifest == archive.Manifest{Product: "server", Version: "1.2.0", Counter: 7}, err
		},
	}
	texts := slices.Sorted(maps.Keys(sameMeaning))
	for seed := range uint64(5000) {
		r := rand.New(rand.NewPCG(seed, 1))
		good := texts[r.IntN(len(texts))]
		text, inside := mangleText(t, r, good)
		same, err := sameMeaning[good](text)
		if err == nil && !same || err != nil && !inside {
			t.Fatalf("seed %d: %q became %q: the same %v, %v", seed, good, text, same, err)
		}
	}
}

// mangleText changes text as editors and copying may. inside reports whether a character was inserted within a line.
func mangleText(t *testing.T, r *rand.Rand, text string) (saved string, inside bool) {
	unseen := []string{" ", "\t", "\u00a0", "\u3000"}
	var lines []string
	for line := range strings.Lines(text) {
		line = strings.TrimSuffix(line, "\n")
		for range r.IntN(3) {
			line = unseen[r.IntN(len(unseen))] + line + unseen[r.IntN(len(unseen))]
		}
		for range r.IntN(2) {
			lines = append(lines, unseen[r.IntN(len(unseen))])
		}
		lines = append(lines, line)
	}
	if inside = r.IntN(4) == 0; inside {
		at, signs := r.IntN(len(lines)), []rune("\u00a0\u200b\ufeff“’\x00\x1a")
		line := []rune(lines[at])
		lines[at] = string(slices.Insert(line, r.IntN(len(line)+1), signs[r.IntN(len(signs))]))
	}
	saved = strings.Join(lines, []string{"\n", "\r\n", "\r"}[r.IntN(3)])
	forms := texttest.Saved(t, saved)
	names := slices.Sorted(maps.Keys(forms))
	return forms[names[r.IntN(len(names))]], inside
}
