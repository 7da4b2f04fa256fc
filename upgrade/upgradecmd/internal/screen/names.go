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

// This file formats lists within sentences. Lists are complete unless the cluster is large. Their elements must already
// be escaped.

const (
	idWidth    = 24   // columns of an ID or a zone in a brief screen
	namesWidth = 36   // columns of the IDs in a sentence
	textWidth  = 200  // columns of a server's message, which may list all members
	pipedWidth = 1000 // in plain output, messages up to this length are not shortened
	maxParts   = 3    // entries of a list that has one per version
)

// shortID shortens a long ID in the middle, because the names of machines and pods can differ at either end.
func shortID(id string) string { return term.CutMiddle(id, idWidth) }

// ServerText escapes a message from the server, joins its lines, and shortens it on an abridged screen.
func ServerText(v term.View, text string) string {
	if v.Brief && (!v.Plain || len(text) > pipedWidth) {
		return term.CutMiddle(term.OneLine(text), textWidth)
	}
	return term.OneLine(text)
}

// fitting returns how many of parts fit in width columns, with gap columns between them. It is at least one, unless
// parts is empty.
func fitting(parts []string, gap, width int) int {
	used := -gap
	for i, part := range parts {
		used += gap + term.Width(part)
		if used > width {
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

// Abridged joins member IDs for use in a sentence. If they are too long, it names the first few and counts the rest:
// "m2 m7 and 48 more".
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

// NamesOf joins ids with between. In a large cluster, it names the first few and counts the rest.
func NamesOf(s *api.Status, ids []string, between string) string {
	if situation.Large(s) {
		return Abridged(ids)
	}
	return strings.Join(ids, between)
}

// CountOf joins ids with spaces. In a large cluster, it only counts them, as in "997 members".
func CountOf(s *api.Status, ids []string) string {
	if situation.Large(s) && len(ids) > 1 {
		return humanize.Count(len(ids), "member", "members")
	}
	return NamesOf(s, ids, " ")
}

// PartsOf joins parts with between. In a large cluster, it keeps the first few and counts the rest.
func PartsOf(s *api.Status, parts []string, between string) string {
	if situation.Large(s) {
		return andMore(parts, maxParts, between)
	}
	return strings.Join(parts, between)
}

// FirstOf returns sentences, of which there is one per member. On an abridged screen, it returns only the first, with a
// count of the rest.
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

// Cleaned returns a copy of ids that is escaped for the terminal.
func Cleaned(ids []string) []string {
	all := make([]string, len(ids))
	for i, id := range ids {
		all[i] = term.Clean(id)
	}
	return all
}

func IsUpper(c byte) bool { return c >= 'A' && c <= 'Z' }

// AndList joins ids as "a, b and c".
func AndList(ids []string) string {
	if len(ids) < 2 {
		return strings.Join(ids, "")
	}
	return strings.Join(ids[:len(ids)-1], ", ") + " and " + ids[len(ids)-1]
}

// Verb returns the singular form one if of has one element, and otherwise the plural form more.
func Verb(of []string, one, more string) string {
	if len(of) == 1 {
		return one
	}
	return more
}

// ByWhom returns " by NAME", or "" if name is empty.
func ByWhom(name string) string {
	if name == "" {
		return ""
	}
	return " by " + term.Clean(name)
}

// notedText formats an authenticated user and its audit note: by admin (local user "deploy"), reason "...".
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
