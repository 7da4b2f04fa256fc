package publish

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/stable"
	"github.com/leaderlast/leaderlast/internal/version"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/feed"
	"github.com/leaderlast/leaderlast/upgrade/internal/release/filekind"
)

const maxNotes = 4 << 10 // bytes

// A Draft is a release before it is published.
type Draft struct {
	Manifest archive.Manifest
	Files    []archive.PackFile // the files to pack and sign, unless Archive is set
	Archive  string             // the path of an archive that is already signed
	Signers  []string           // IDs of the keys that have signed Archive

	Servers  []string // the usual names of the server binary
	Unused   []string // the files that no server installs
	Embedded []string // IDs of the possible keys that all examined server binaries have; nil if none was examined
	HasKey   bool     // a server binary has a public key that is not part of a base64 asset

	Channel    string // defaults to stable, or to beta for a pre-release
	Notes      string
	Rollout    time.Duration
	ArchiveURL string // optional URL of another directory that has the archives
}

// Add writes the archives of d, and adds the release to the feed, which Save then writes. If the feed already has the
// release with identical archives, Add only updates its notes and URLs.
func (f *Folder) Add(ctx context.Context, d Draft) (r feed.Release, changed bool, err error) {
	m := &d.Manifest
	old := f.Feed.Find(m.Version)
	if old != nil {
		m.Version = old.Version // which may differ by a leading v
	}
	m.Counter, err = f.Counter(m.Version, m.Counter)
	if err != nil {
		return r, false, err
	}
	r = feed.Release{
		Version: m.Version, Counter: m.Counter, Published: time.Now().UTC().Truncate(time.Second), Notes: f.cleanNotes(d.Notes),
		Channels: []string{cmp.Or(d.Channel, feed.Stable)}, RolloutHours: d.Rollout.Hours(),
	}
	if d.Channel == "" && version.Prerelease(m.Version) {
		r.Channels = []string{"beta"}
	}
	work, err := os.MkdirTemp(f.c.Dir, ".publish-")
	if err != nil {
		return r, false, err
	}
	defer os.RemoveAll(work)
	r.Archives, err = f.build(ctx, d, work)
	if err != nil {
		return r, false, err
	}
	same := func(a, b feed.Archive) bool { return a.Path == b.Path && a.SHA256 == b.SHA256 }
	if old != nil && !slices.EqualFunc(old.Archives, r.Archives, same) {
		return r, false, &api.Refusal{Kind: api.Conflict, Reason: reasons.ReleaseExists,
			Message: old.Version + " is already published, with different binaries or signatures",
			Remedy: "publish this build as a new version, and if the published one is bad: " +
				"feed withdraw. A rebuild is identical only if its ldflags contain no date"}
	}
	for _, a := range r.Archives {
		if err := f.place(filepath.Join(work, path.Base(a.Path)), a); err != nil {
			return r, false, err
		}
	}
	if old != nil {
		if d.Channel != "" && !slices.Contains(old.Channels, d.Channel) ||
			r.RolloutHours != 0 && r.RolloutHours != old.RolloutHours {
			f.warn("channel and rollout of a published release stay as they are: feed promote changes them")
		}
		changed = updateNotesAndURLs(old, r)
		return *old, changed, nil
	}
	known := func(other feed.Release) bool { return slices.Contains(other.Channels, d.Channel) }
	if !slices.Contains([]string{"", feed.Stable, "beta"}, d.Channel) && !slices.ContainsFunc(f.Feed.Releases, known) {
		f.warn("the channel %s is new: only servers that name it in their policy see this release", d.Channel)
	}
	f.recordKeys(&r, d)
	f.Compare(r, d)
	f.Feed.Releases = append(f.Feed.Releases, r)
	f.added = r.Version
	stable.Sort(f.Feed.Releases, func(a, b feed.Release) int { return cmp.Compare(b.Counter, a.Counter) })
	return r, true, nil
}

// updateNotesAndURLs copies the non-empty notes and archive URLs of r to old, and reports whether old changed.
func updateNotesAndURLs(old *feed.Release, r feed.Release) (changed bool) {
	set := func(text *string, to string) {
		if to != "" && to != *text {
			*text = to
			changed = true
		}
	}
	set(&old.Notes, r.Notes)
	for i, a := range r.Archives {
		set(&old.Archives[i].URL, a.URL)
	}
	return changed
}

// cleanNotes removes control characters from release notes, and truncates them to maxNotes with a warning.
func (f *Folder) cleanNotes(text string) string {
	if text = feed.PlainText(plaintext.StripEscapes(text)); len(text) <= maxNotes {
		return text
	}
	f.warn("the notes are truncated to %d KiB", maxNotes>>10)
	return strings.ToValidUTF8(text[:maxNotes], "") + "\n[...]"
}

// build writes the signed archives of the release d into the directory work, and returns their feed entries. It copies
// d.Archive if that is set. Otherwise it packs one archive per platform and, unless there is exactly one platform, a
// combined one.
func (f *Folder) build(ctx context.Context, d Draft, work string) (all []feed.Archive, err error) {
	// Static hosts disagree about other characters in a path, such as the plus sign.
	safe := strings.NewReplacer("+", "_", "/", "_", "~", "_", ":", "_")
	dir := safe.Replace(d.Manifest.Version)
	add := func(suffix string, write func(path string) error) error {
		name := safe.Replace(d.Manifest.Product) + "-" + dir + "-" + suffix
		if err := cmp.Or(context.Cause(ctx), write(filepath.Join(work, name))); err != nil {
			return err
		}
		a, err := f.describe(filepath.Join(work, name), d.Servers)
		a.Path = dir + "/" + name
		if d.ArchiveURL != "" {
			a.URL = strings.TrimRight(d.ArchiveURL, "/") + "/" + name
		}
		all = append(all, a)
		return err
	}
	if d.Archive != "" {
		err := add("all"+extension(d.Archive), func(to string) error { return f.copySigned(to, d.Archive) })
		return all, err
	}
	builds := byPlatform(d.Files)
	if len(builds) != 1 {
		builds = append(builds, build{"all", d.Files})
	}
	for _, b := range builds {
		config := archive.PackConfig{Manifest: d.Manifest, Files: b.files}
		if err := add(b.name+".zip", func(to string) error { return f.pack(to, config) }); err != nil {
			return nil, err
		}
	}
	return all, nil
}

// extension returns the extension under which the archive with that file name is published.
func extension(name string) string {
	if strings.HasSuffix(strings.ToLower(name), "gz") {
		return ".tar.gz"
	}
	return ".zip"
}

// A build is the files of one archive.
type build struct {
	name  string
	files []archive.PackFile
}

// byPlatform groups files into one build for each OS and architecture. Each build has all variants of its platform, and
// all platform-independent files.
func byPlatform(files []archive.PackFile) (builds []build) {
	platform := func(f archive.PackFile) string {
		if parts := strings.Split(f.Name, "/"); len(parts) > 3 && parts[0] == "bin" {
			return parts[1] + "-" + parts[2]
		}
		return ""
	}
	for _, f := range files {
		if name := platform(f); name != "" && !slices.ContainsFunc(builds, func(b build) bool { return b.name == name }) {
			own := slices.DeleteFunc(slices.Clone(files), func(f archive.PackFile) bool { return platform(f) != "" && platform(f) != name })
			builds = append(builds, build{name, own})
		}
	}
	stable.Sort(builds, func(a, b build) int { return strings.Compare(a.name, b.name) })
	return builds
}

// pack writes the archive of c, signed by every key.
func (f *Folder) pack(to string, c archive.PackConfig) error {
	err := create(to, func(w io.Writer) error { _, err := archive.Pack(w, c); return err })
	for _, key := range f.c.Keys {
		if err == nil {
			err = withFile(to, func(src *os.File, size int64) error {
				return create(to+".signed", func(w io.Writer) error { return archive.Sign(w, src, size, key, "") })
			})
		}
		if err == nil {
			err = os.Rename(to+".signed", to)
		}
	}
	return err
}

// copySigned copies a signed archive, after verifying that its files match its checksums.
func (f *Folder) copySigned(to, from string) error {
	return withFile(from, func(src *os.File, size int64) error {
		if err := archive.Sign(io.Discard, src, size, f.c.Keys[0], ""); err != nil { // Sign verifies every file
			return err
		}
		return create(to, func(w io.Writer) error { _, err := io.Copy(w, io.NewSectionReader(src, 0, size)); return err })
	})
}

// describe returns the platforms, size and digest of the archive at path, for its entry in the feed. It refuses an
// unsigned archive.
func (f *Folder) describe(path string, servers []string) (a feed.Archive, err error) {
	err = withFile(path, func(src *os.File, size int64) error {
		head, err := archive.ReadHead(src, size)
		if err != nil {
			return err
		}
		if len(head.Signers()) == 0 {
			return &api.Refusal{Kind: api.Untrusted, Reason: reasons.Unsigned, Message: "the archive is not signed",
				Remedy: "sign it first: a feed has signed archives only"}
		}
		a.Platforms = filekind.Of(slices.Collect(maps.Keys(head.Sizes)), servers).Platforms
		h := sha256.New()
		_, err = io.Copy(h, io.NewSectionReader(src, 0, size))
		a.Size, a.SHA256 = size, hex.EncodeToString(h.Sum(nil))
		return err
	})
	if a.Size > archive.DefaultMaxSize {
		f.warn("%s has %s: servers accept it only if their MaxArchive is raised", filepath.Base(path), humanize.Bytes(a.Size))
	}
	return a, err
}

// place moves the file from to a.Path in the folder, and syncs the directory.
func (f *Folder) place(from string, a feed.Archive) error {
	to := filepath.Join(f.c.Dir, filepath.FromSlash(a.Path))
	if err := os.MkdirAll(filepath.Dir(to), 0o755); err != nil {
		return err
	}
	if err := errors.Join(os.Chmod(from, 0o644), os.Rename(from, to)); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(to))
}

// create creates the file at path, fills it by calling write, and syncs it.
func create(path string, write func(io.Writer) error) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	if err = write(file); err == nil {
		err = file.Sync()
	}
	return cmp.Or(err, file.Close())
}

// withFile opens the file at path, calls use with the file and its size, and closes it.
func withFile(path string, use func(f *os.File, size int64) error) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	return use(file, info.Size())
}
