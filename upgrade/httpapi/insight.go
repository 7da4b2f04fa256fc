package httpapi

import (
	"errors"
	"io/fs"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/leaderlast/leaderlast/internal/lazy"
	"github.com/leaderlast/leaderlast/internal/subprocess"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
)

// What checks have seen on a server, and the files that errors are about, is for those who
// may run upgrades. Everybody else hears what is wrong, and not where. What is wrong with an
// archive is no secret.

func (h *Handler) mayRun(r *http.Request) bool { return h.c.Authorize(r, RightRun) == nil }

// checksFor returns what the caller of r sees of all.
func (h *Handler) checksFor(r *http.Request, all []api.Check) []api.Check {
	if len(all) == 0 || h.mayRun(r) {
		return all
	}
	return outline(all)
}

func outline(all []api.Check) []api.Check {
	all = slices.Clone(all)
	for i := range all {
		c := &all[i]
		c.Title = withoutPaths(c.Title)
		if ofArchive(c.ID) { // whoever has the archive may know what is wrong with it
			c.Seen, c.Fix.Text, c.Fix.Command = withoutPaths(c.Seen), withoutPaths(c.Fix.Text), ""
			continue
		}
		c.Seen = ""
		if c.Fix != (api.Fix{}) {
			c.Fix = api.Fix{Text: askWhoRuns, Where: c.Fix.Where}
		}
	}
	return all
}

const askWhoRuns = "Somebody who may run upgrades sees here what to do."

func ofArchive(id string) bool {
	switch id {
	case api.CheckSignature, api.CheckCounter, api.CheckExpiry, api.CheckContents, api.CheckOlder, "archive-platform":
		return true
	}
	return false
}

// tell returns err as the caller of r hears it: without what is to be known of the server
// alone, if there is any such thing in it and the caller may not run upgrades.
func (h *Handler) tell(r *http.Request, err error) error {
	var no *api.Refusal
	if !errors.As(err, &no) {
		no = &api.Refusal{Err: err}
	}
	brief := *no
	if len(no.Checks) > 0 {
		brief.Checks = outline(no.Checks)
		for i, c := range no.Checks {
			if c.Seen != "" && brief.Checks[i].Seen != c.Seen {
				short, _, _ := strings.Cut(c.Seen, subprocess.LastWords) // a member of an earlier version has all of it in its message
				brief.Message = strings.NewReplacer(" ("+c.Seen+")", "", " ("+short+")", "").Replace(brief.Message)
			}
			if brief.Checks[i].Fix.Text == askWhoRuns && brief.Remedy != "" {
				brief.Remedy = askWhoRuns
			}
		}
	}
	brief.Message, brief.Remedy = withoutPaths(brief.Message), withoutPaths(brief.Remedy)
	if word := systemWord(no.Err); word != nil {
		brief.Err = word
	} else if no.Err != nil {
		if text := no.Err.Error(); withoutPaths(text) != text {
			brief.Err = errors.New(withoutPaths(text))
		}
	}
	same := len(no.Checks) == 0 && brief.Message == no.Message && brief.Remedy == no.Remedy && brief.Err == no.Err
	switch {
	case same, h.mayRun(r):
		return err
	case no.Kind == "":
		return errors.New("the server failed: " + brief.Err.Error() + "; its log says more")
	}
	return &brief
}

// systemWord is what a system call has said where err is about a file; else nil.
func systemWord(err error) error {
	var path *fs.PathError
	var link *os.LinkError
	switch {
	case errors.As(err, &path):
		return path.Err
	case errors.As(err, &link):
		return link.Err
	}
	return nil
}

// aPath is an absolute path in a sentence. That of a URL follows its host.
var aPath = lazy.Regexp(`(^|[\s(="])/[^\s"'(),;:/]+(/[^\s"'(),;:/]*)*`)

var aURL = lazy.Regexp(`https?://[^\s]*[^\s:,;]`)

// withoutPaths returns text, which may come from any member, without the names of files.
func withoutPaths(text string) string {
	return aPath().ReplaceAllStringFunc(text, func(found string) string {
		before, path, _ := strings.Cut(found, "/")
		end := ""
		if strings.HasSuffix(path, ".") {
			end = "."
		}
		return before + "a path of the server" + end
	})
}

// aSeen is what a check has seen, where the record has it as a sentence: "id on member: what
// is wrong (what was seen)".
var aSeen = lazy.Regexp(`(\b[a-z]+(?:-[a-z]+)* on \S+: [^()]+) \(.*\)`)

// recorded returns a text of the record without what is to be known of a server alone.
func recorded(text string) string { return withoutPaths(aSeen().ReplaceAllString(text, "$1")) }

// statusFor hides in s what only those see who may run upgrades.
func statusFor(s api.Status) api.Status {
	s.ProgramPath, s.Feed = "", feedFor(s.Feed)
	hide := func(text *string) *string {
		if text == nil {
			return nil
		}
		plain := recorded(*text)
		return &plain
	}
	s.FinalState = hide(s.FinalState)
	if s.Waiting != nil {
		w := *s.Waiting
		w.Message, w.Do = recorded(w.Message), recorded(w.Do)
		s.Waiting = &w
	}
	s.Members = slices.Clone(s.Members)
	for i := range s.Members {
		s.Members[i].ProgramPath, s.Members[i].Output = "", nil
		s.Members[i].Message = hide(s.Members[i].Message)
		if b := s.Members[i].Bake; b != nil {
			s.Members[i].Bake = &api.StatusBake{Version: b.Version, Until: b.Until, Crashes: b.Crashes, Alarm: recorded(b.Alarm)}
		}
	}
	s.Transcript.Lines = slices.Clone(s.Transcript.Lines)
	for i := range s.Transcript.Lines {
		s.Transcript.Lines[i].Text = recorded(s.Transcript.Lines[i].Text)
	}
	return s
}

// profileFor hides in p what only those see who may run upgrades.
func profileFor(p tracking.Profile) tracking.Profile {
	p.Params = maps.Clone(p.Params)
	for key, value := range p.Params {
		switch v := value.(type) {
		case string:
			p.Params[key] = recorded(v)
		case []string:
			v = slices.Clone(v)
			for i := range v {
				v[i] = recorded(v[i])
			}
			p.Params[key] = v
		}
	}
	return p
}
