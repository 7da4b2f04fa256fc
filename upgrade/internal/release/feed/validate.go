package feed

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"slices"
	"strings"
	"unicode"

	"github.com/leaderlast/leaderlast/internal/lazy"
)

var (
	word    = lazy.Regexp(`^[!-~]{1,128}$`)
	channel = lazy.Regexp(`^[a-z0-9][a-z0-9.-]{0,31}$`)
	path    = lazy.Regexp(`^[A-Za-z0-9._+/-]{1,400}$`)
)

// CheckChannel returns an error if name is not a valid channel name.
func CheckChannel(name string) error {
	if !channel().MatchString(name) {
		return fmt.Errorf("the channel %.40q must be at most 32 lower-case letters, digits, dots and hyphens", name)
	}
	return nil
}

// normalize sorts the releases by descending counter and sanitizes their texts. It returns an error for the first
// invalid or duplicate value.
func (f *Feed) normalize() error {
	validSerial := 0 < f.Serial && f.Serial <= maxCounter
	if !word().MatchString(f.Product) || !validSerial || f.Expires.IsZero() {
		return errors.New("its product, serial or expiry is missing or not valid")
	}

	slices.SortStableFunc(f.Releases, func(a, b Release) int { return cmp.Compare(b.Counter, a.Counter) })
	versions := map[string]bool{}
	for i := range f.Releases {
		r := &f.Releases[i]
		if err := r.normalize(); err != nil {
			return fmt.Errorf("release %.130q: %w", r.Version, err)
		}

		plain := strings.TrimPrefix(r.Version, "v")
		sameCounter := i > 0 && f.Releases[i-1].Counter == r.Counter // the sort has made equal counters adjacent
		if versions[plain] || sameCounter {
			return fmt.Errorf("release %s: another one has the same version or counter", r.Version)
		}
		versions[plain] = true
	}
	return nil
}

// normalize validates r, and removes control characters from its texts.
func (r *Release) normalize() error {
	switch {
	case !word().MatchString(r.Version):
		return errors.New("the version is not valid")
	case r.Counter == 0 || r.Counter > maxCounter:
		return fmt.Errorf("its counter is %d", r.Counter)
	case r.RolloutHours < 0 || r.RolloutHours > MaxRollout.Hours():
		return fmt.Errorf("its rollout takes %v hours", r.RolloutHours)
	}

	for _, name := range r.Channels {
		if err := CheckChannel(name); err != nil {
			return err
		}
	}
	for _, a := range r.Archives {
		if err := a.check(); err != nil {
			return err
		}
	}

	r.Notes = PlainText(r.Notes)
	if r.Withdrawn != "" {
		// The reason must stay non-empty, or the release would no longer be withdrawn.
		oneLine := strings.Join(strings.Fields(PlainText(r.Withdrawn)), " ")
		r.Withdrawn = cmp.Or(oneLine, "no reason is given")
	}
	return nil
}

// check validates the path, URL, size and digest of a.
func (a Archive) check() error {
	if !path().MatchString(a.Path) || !fs.ValidPath(a.Path) || a.Path == "." {
		return fmt.Errorf("the path %.80q is not a file in or below the feed's directory", a.Path)
	}
	if a.URL != "" && !isWebURL(a.URL) {
		return fmt.Errorf("%.80q is not an http or https URL", a.URL)
	}
	if a.Size <= 0 || a.Size > 4<<30 || !a.Digest().Valid() {
		return fmt.Errorf("size or digest of %s is not valid", a.Path)
	}
	return nil
}

// isWebURL reports whether text is an http or https URL with a host.
func isWebURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "https" || u.Scheme == "http"
}

// PlainText returns s without the non-printing characters that could control a terminal or reorder the text. Inner
// newlines are kept.
func PlainText(s string) string {
	return strings.TrimSpace(strings.Map(func(r rune) rune {
		switch {
		case r == '\n':
			return r
		case r == '\t', unicode.Is(unicode.Zs, r):
			return ' '
		case !unicode.IsPrint(r):
			return -1
		}
		return r
	}, s))
}
