package upgradecmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/situation"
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

// serverText is a text of the server for the screen of v.
func serverText(v term.View, text string) string {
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

// abridged names the first of ids: "m2 m7 and 48 more".
func abridged(ids []string) string {
	ids = slices.Clone(ids)
	for i := range min(len(ids), namesWidth) {
		ids[i] = shortID(ids[i])
	}
	if n := fitting(ids, 1, namesWidth); n < len(ids) {
		return andMore(ids, min(n, maxParts), " ")
	}
	return strings.Join(ids, " ")
}

// namesOf joins ids, for members that somebody may have to look after.
func namesOf(s api.Status, ids []string, between string) string {
	if situation.Large(s) {
		return abridged(ids)
	}
	return strings.Join(ids, between)
}

// sentenceOf is namesOf with "and" before the last.
func sentenceOf(s api.Status, ids []string) string {
	if situation.Large(s) {
		return abridged(ids)
	}
	return andList(ids)
}

// countOf joins ids where their number says enough: "997 members".
func countOf(s api.Status, ids []string) string {
	if situation.Large(s) && len(ids) > 1 {
		return humanize.Count(len(ids), "member", "members")
	}
	return namesOf(s, ids, " ")
}

// partsOf joins a list that has a part for each version, or the like.
func partsOf(s api.Status, parts []string, between string) string {
	if situation.Large(s) {
		return andMore(parts, maxParts, between)
	}
	return strings.Join(parts, between)
}

// firstOf keeps, in a brief screen, the first of sentences that are each about one member.
func firstOf(v term.View, sentences []string) []string {
	if !v.Brief || len(sentences) < 2 {
		return sentences
	}
	return []string{fmt.Sprintf("%s (And %d more: see status --all.)", serverText(v, sentences[0]), len(sentences)-1)}
}

// forgetWords are the flags that give up ids. Of many in a large status they show only the form.
func forgetWords(s api.Status, ids []string) (words []string) {
	if situation.Large(s) && len(ids) > 1 && fitting(ids, len(" --forget "), namesWidth) < len(ids) {
		return []string{"--forget", "ID"}
	}
	for _, id := range ids {
		words = append(words, "--forget", id)
	}
	return words
}

func setOf(ids []string) map[string]bool {
	set := make(map[string]bool, len(ids))
	for _, id := range ids {
		set[id] = true
	}
	return set
}

func cleaned(ids []string) []string {
	all := make([]string, len(ids))
	for i, id := range ids {
		all[i] = term.Clean(id)
	}
	return all
}
