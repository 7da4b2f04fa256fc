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
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/plaintext"
	"github.com/leaderlast/leaderlast/internal/reasons"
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

	Faults []string // the reasons for which servers may reject the release

	Channel    string // defaults to stable, or to beta for a pre-release
	Notes      string
	Rollout    time.Duration
	ArchiveURL string // optional URL of another directory that has the archives
}

// Add writes the archives of d, and adds the release to the feed, which Save then writes. If the feed already has the
// release with identical archives, Add only updates its notes and URLs. It writes nothing unless Confirm succeeds.
func (f *Folder) Add(ctx context.Context, d Draft) (r feed.Release, changed bool, err error) {
	manifest := &d.Manifest
	published := f.Feed.Find(manifest.Version) // the feed's existing entry; nil for a new release
	if published != nil {
		manifest.Version = published.Version // which may differ by a leading v
	}
	manifest.Counter, err = f.Counter(manifest.Version, manifest.Counter)
	if err != nil {
		return r, false, err
	}
	r = feed.Release{
		Version:      manifest.Version,
		Counter:      manifest.Counter,
		Published:    time.Now().UTC().Truncate(time.Second),
		Notes:        f.cleanNotes(d.Notes),
		Channels:     []string{d.channel()},
		RolloutHours: d.Rollout.Hours(),
	}

	// Build in a temporary directory, so that a different build never overwrites a published archive.
	work, err := os.MkdirTemp(f.c.Dir, ".publish-")
	if err != nil {
		return r, false, err
	}
	defer os.RemoveAll(work)
	r.Archives, err = f.build(ctx, d, work)
	if err != nil {
		return r, false, err
	}

	archives := r.Archives
	if published == nil {
		f.insert(&r, d)
		changed = true
	} else {
		if err := requireSameArchives(published, archives); err != nil {
			return r, false, err
		}
		f.Warnings = append(f.Warnings, d.Faults...) // they were confirmed when the release was added
		f.warnOfIgnoredPromotion(published, d.Channel, r.RolloutHours)
		changed = updateNotesAndURLs(published, r)
		r = *published
	}

	if changed {
		if err := f.Confirm(); err != nil {
			return r, false, err
		}
	}
	return r, changed, f.placeAll(ctx, work, archives)
}

// placeAll moves the archives from the directory work into the folder, unless ctx is done.
func (f *Folder) placeAll(ctx context.Context, work string, archives []feed.Archive) error {
	if err := context.Cause(ctx); err != nil {
		return err
	}
	for _, a := range archives {
		if err := f.place(filepath.Join(work, path.Base(a.Path)), a); err != nil {
			return err
		}
	}
	return nil
}

// warnOfIgnoredPromotion warns if a draft asks for another channel or rollout than its release already has in the feed,
// because Add changes neither. channel and rolloutHours are zero if the draft does not set them.
func (f *Folder) warnOfIgnoredPromotion(published *feed.Release, channel string, rolloutHours float64) {
	otherChannel := channel != "" && !slices.Contains(published.Channels, channel)
	otherRollout := rolloutHours != 0 && rolloutHours != published.RolloutHours
	if otherChannel || otherRollout {
		f.warn("channel and rollout of a published release stay as they are: feed promote changes them")
	}
}

// channel returns the channel in which d is published.
func (d *Draft) channel() string {
	switch {
	case d.Channel != "":
		return d.Channel
	case version.Prerelease(d.Manifest.Version):
		return "beta"
	default:
		return feed.Stable
	}
}

// requireSameArchives returns a refusal unless rebuilt are the archives that were published before.
func requireSameArchives(published *feed.Release, rebuilt []feed.Archive) error {
	same := func(a, b feed.Archive) bool { return a.Path == b.Path && a.SHA256 == b.SHA256 }
	if slices.EqualFunc(published.Archives, rebuilt, same) {
		return nil
	}
	return &api.Refusal{
		Kind:    api.Conflict,
		Reason:  reasons.ReleaseExists,
		Message: published.Version + " is already published, with different binaries or signatures",
		Remedy: "publish this build as a new version, and if the published one is bad: " +
			"feed withdraw. A rebuild is identical only if its ldflags contain no date",
	}
}

// insert adds the new release r, whose draft is d, to the feed, and warns about likely mistakes.
func (f *Folder) insert(r *feed.Release, d Draft) {
	for _, fault := range d.Faults {
		f.warnOfHazard("%s", fault)
	}

	usualChannel := d.Channel == "" || d.Channel == feed.Stable || d.Channel == "beta"
	usesChannel := func(other feed.Release) bool { return slices.Contains(other.Channels, d.Channel) }
	if !usualChannel && !slices.ContainsFunc(f.Feed.Releases, usesChannel) {
		f.warn("the channel %s is new: only servers that name it in their policy see this release", d.Channel)
	}
	f.recordKeys(r, d)
	f.Compare(*r, d)

	f.Feed.Releases = append(f.Feed.Releases, *r)
	f.added = r.Version
	slices.SortStableFunc(f.Feed.Releases, func(a, b feed.Release) int { return cmp.Compare(b.Counter, a.Counter) })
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
	text = feed.PlainText(plaintext.StripEscapes(text))
	if len(text) <= maxNotes {
		return text
	}
	f.warn("the notes are truncated to %d KiB", maxNotes>>10)
	return strings.ToValidUTF8(text[:maxNotes], "") + "\n[...]"
}

// build writes the signed archives of the release d into the directory work, and returns their feed entries. It repacks
// d.Archive if that is set.
func (f *Folder) build(ctx context.Context, d Draft, work string) (entries []feed.Archive, err error) {
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}

	// Static hosts disagree about characters such as the plus sign in a path, so the names avoid them.
	safe := strings.NewReplacer("+", "_", "/", "_", "~", "_", ":", "_")
	dir := safe.Replace(d.Manifest.Version)
	prefix := filepath.Join(work, safe.Replace(d.Manifest.Product)+"-"+dir+"-")

	var files []string
	if d.Archive != "" {
		files = []string{prefix + "all" + extension(d.Archive)}
		err = f.copySigned(files[0], d.Archive)
	} else {
		files, err = f.packBuilds(ctx, d, prefix)
	}
	if err != nil {
		return nil, err
	}

	for _, file := range files {
		entry, err := f.describe(file, d.Servers)
		if err != nil {
			return nil, err
		}
		name := filepath.Base(file)
		entry.Path = dir + "/" + name
		if d.ArchiveURL != "" {
			entry.URL = strings.TrimRight(d.ArchiveURL, "/") + "/" + name
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

// packBuilds packs and signs one archive for each platform of d and, unless there is exactly one platform, a combined
// one. It returns their paths, which begin with prefix.
//
// Compressing an archive keeps only one core busy, so each core packs one. The largest goes first.
func (f *Folder) packBuilds(ctx context.Context, d Draft, prefix string) ([]string, error) {
	builds := byPlatform(d.Files)
	if len(builds) != 1 {
		builds = append(builds, build{"all", d.Files})
	}

	files := make([]string, len(builds))
	errs := make([]error, len(builds))
	cores := make(chan struct{}, runtime.GOMAXPROCS(0))
	var packing sync.WaitGroup
	for i, b := range slices.Backward(builds) {
		cores <- struct{}{}
		if errs[i] = context.Cause(ctx); errs[i] != nil {
			break
		}

		files[i] = prefix + b.name + ".zip"
		config := archive.PackConfig{Manifest: d.Manifest, Files: b.files, Keys: f.c.Keys}
		packing.Go(func() {
			defer func() { <-cores }()
			errs[i] = create(files[i], func(w io.Writer) error {
				_, err := archive.Pack(w, config)
				return err
			})
		})
	}
	packing.Wait()
	return files, cmp.Or(errs...)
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

	for _, file := range files {
		name := platform(file)
		if name == "" || slices.ContainsFunc(builds, func(b build) bool { return b.name == name }) {
			continue
		}
		ofOtherPlatform := func(f archive.PackFile) bool { return platform(f) != "" && platform(f) != name }
		builds = append(builds, build{name, slices.DeleteFunc(slices.Clone(files), ofOtherPlatform)})
	}
	slices.SortStableFunc(builds, func(a, b build) int { return strings.Compare(a.name, b.name) })
	return builds
}

// copySigned verifies a signed archive, and writes it in the form that the servers of every supported library version
// read. An archive that the feed already has is copied as it is, since its digest must not change.
func (f *Folder) copySigned(to, from string) error {
	given, err := f.describe(from, nil)
	if err != nil {
		return err
	}

	written := sha256.New()
	err = withFile(from, func(src *os.File, size int64) error {
		return create(to, func(w io.Writer) error {
			w = io.MultiWriter(w, written)
			if !f.isPublished(given) {
				return archive.Repack(w, src, size)
			}
			_, err := io.Copy(w, io.NewSectionReader(src, 0, size))
			return err
		})
	})
	if err == nil && hex.EncodeToString(written.Sum(nil)) != given.SHA256 {
		f.note("the archive is repacked so that every server can read it: it keeps its files and signatures, " +
			"but has another digest")
	}
	return err
}

// isPublished reports whether the feed has an archive with the digest of a.
func (f *Folder) isPublished(a feed.Archive) bool {
	sameDigest := func(other feed.Archive) bool { return other.SHA256 == a.SHA256 }
	hasIt := func(r feed.Release) bool { return slices.ContainsFunc(r.Archives, sameDigest) }
	return slices.ContainsFunc(f.Feed.Releases, hasIt)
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

		hash := sha256.New()
		_, err = io.Copy(hash, io.NewSectionReader(src, 0, size))
		a.Size = size
		a.SHA256 = hex.EncodeToString(hash.Sum(nil))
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
