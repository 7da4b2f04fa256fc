package screen

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// Lists in sentences. They are complete unless the status is large. What they are given is clean already.

const (
	idWidth    = 24   // columns of an ID or a zone in a brief screen
	namesWidth = 36   // of the IDs in a sentence
	textWidth  = 200  // of a text of the server, which may list all members
	pipedWidth = 1000 // up to which such a text stays whole in a pipe
	maxParts   = 3    // of a list that has a part for each version
)

// shortID keeps both ends of a long ID: names of machines and pods differ at either.
func shortID(id string) string { return term.CutMiddle(id, idWidth) }

// ServerText is a text of the server for the screen of v.
func ServerText(v term.View, text string) string {
	if v.Brief && (!v.Plain || len(text) > pipedWidth) {
		return term.CutMiddle(term.Clean(text), textWidth)
	}
	return term.Clean(text)
}

// fitting is how many of parts fit width columns, with gap columns between them; at least one, if there is one.
func fitting(parts []string, gap, width int) int {
	used := -gap
	for i, part := range parts {
		if used += gap + term.Width(part); used > width {
			return max(i, 1)
		}
	}
	return len(parts)
}

// andMore joins the first n of parts, and counts the others.
func andMore(parts []string, n int, between string) string {
	if len(parts) <= n {
		return strings.Join(parts, between)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(parts[:n], between), len(parts)-n)
}

// Abridged names the first of ids: "m2 m7 and 48 more".
func Abridged(ids []string) string {
	ids = slices.Clone(ids)
	for i := range min(len(ids), namesWidth) {
		ids[i] = shortID(ids[i])
	}
	if n := fitting(ids, 1, namesWidth); n < len(ids) {
		return andMore(ids, min(n, maxParts), " ")
	}
	return strings.Join(ids, " ")
}

// NamesOf joins ids, for members that somebody may have to look after.
func NamesOf(s api.Status, ids []string, between string) string {
	if situation.Large(s) {
		return Abridged(ids)
	}
	return strings.Join(ids, between)
}

// sentenceOf is NamesOf with "and" before the last.
func sentenceOf(s api.Status, ids []string) string {
	if situation.Large(s) {
		return Abridged(ids)
	}
	return AndList(ids)
}

// CountOf joins ids where their number says enough: "997 members".
func CountOf(s api.Status, ids []string) string {
	if situation.Large(s) && len(ids) > 1 {
		return humanize.Count(len(ids), "member", "members")
	}
	return NamesOf(s, ids, " ")
}

// PartsOf joins a list that has a part for each version, or the like.
func PartsOf(s api.Status, parts []string, between string) string {
	if situation.Large(s) {
		return andMore(parts, maxParts, between)
	}
	return strings.Join(parts, between)
}

// FirstOf keeps, in a brief screen, the first of sentences that are each about one member.
func FirstOf(v term.View, sentences []string) []string {
	if !v.Brief || len(sentences) < 2 {
		return sentences
	}
	return []string{fmt.Sprintf("%s (And %d more: see status --all.)", ServerText(v, sentences[0]), len(sentences)-1)}
}

func SetOf(ids []string) map[string]bool {
	set := make(map[string]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

func Cleaned(ids []string) []string {
	all := make([]string, len(ids))
	for i, id := range ids {
		all[i] = term.Clean(id)
	}
	return all
}

func IsUpper(c byte) bool { return c >= 'A' && c <= 'Z' }

// AndList writes names as a sentence has them.
func AndList(ids []string) string {
	if len(ids) < 2 {
		return strings.Join(ids, "")
	}
	return strings.Join(ids[:len(ids)-1], ", ") + " and " + ids[len(ids)-1]
}

// Verb is the form that goes with so many.
func Verb(of []string, one, more string) string {
	if len(of) == 1 {
		return one
	}
	return more
}

func ByWhom(name string) string {
	if name == "" {
		return ""
	}
	return " by " + term.Clean(name)
}

// notedText names a principal, and behind it what that caller has said about itself: by admin (local user deploy), reason "...".
func notedText(by string, n tracking.Note) string {
	text := ByWhom(by)
	if n.LocalUser != "" && n.LocalUser != by {
		text += " (local user " + term.Quote(n.LocalUser) + ")"
	}
	if n.Reason != "" {
		text += ", reason " + term.Quote(n.Reason)
	}
	return strings.TrimLeft(text, ", ")
}
