package datafiles

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/tracking"
)

// A note is the state of the data that one process stores for the next, alongside the copies. Its file uses relative
// paths, since the directory may be copied or mounted elsewhere.
type note struct {
	Outcome outcome `json:"outcome,omitzero"`
	Move    move    `json:"move,omitzero"`
	Undo    undo    `json:"undo,omitzero"`

	// Unjudged is the path of the copy for a version that put-back reinstalled after another one was accepted. That
	// copy is too old to restore without the operator's consent.
	Unjudged string `json:"unjudged,omitempty"`

	// Refused is the reason why the last start refused to open the data.
	Refused string `json:"refused,omitempty"`

	// Trial is the ID of the run to which Copy and Uncopied apply. Uncopied is set if the trial proceeds without a
	// copy. Copy is the path of a second copy, which library versions up to 0.7.0 stored for a previous binary of
	// 0.2.0.
	Trial    string `json:"trial,omitempty"`
	Copy     string `json:"copy,omitempty"`
	Uncopied bool   `json:"uncopied,omitempty"`
}

// afterTrial returns the stored state of the data, n, without the fields that apply only while a new binary is on
// trial.
func (n note) afterTrial() note { return note{Outcome: n.Outcome, Move: n.Move, Unjudged: n.Unjudged} }

// An outcome describes what happened to the data in a rollback to the version For.
type outcome struct {
	For   string `json:"for"`
	Run   string `json:"run,omitempty"` // ID of the rollback run, if any
	By    string `json:"by,omitempty"`  // the version that the operator rolled back from
	State string `json:"state"`
	Text  string `json:"text"`
	Path  string `json:"path,omitempty"`

	// Unreadable is set if For has started although Check refuses the data behind a link.
	Unreadable bool `json:"unreadable,omitempty"`
}

// unchanged returns the operator's report on a rollback in which all copied files at root are as version left them. v,
// the result of the application's Check hook, matters only for data behind symbolic links, which copies omit.
func (l layout) unchanged(version, root string, v verdict) outcome {
	o := outcome{For: version, State: tracking.DataKept, Text: "the data are as they were"}
	if rest := l.uncopied(root); rest != "" {
		o.Text = "the copied files are unchanged" + rest
	}
	switch {
	case v.bad != nil:
		o.State = tracking.DataUnchecked
		o.Unreadable = true
		o.Text += "; the Check of " + version + " refuses the data: stop the server and restore a backup"
	case v.checked:
		o.Text += "; " + version + " found the data readable"
	case len(l.outwardLinks(root)) > 0:
		o.State = tracking.DataUnchecked
		o.Text += "; the data were not checked"
	}
	return o
}

// checked returns the operator's report on a rollback in which version can read the data that the version other left.
func checked(version, other string) outcome {
	return outcome{For: version, State: tracking.DataKept,
		Text: fmt.Sprintf("the data are as %s left them, and were found readable by %s", other, version)}
}

// refused returns the operator's report on a return to version, after the version other has refused its data.
func refused(version, other string) outcome {
	return outcome{For: version, State: tracking.DataKept,
		Text: fmt.Sprintf("the data are as %s left them, since %s has refused to open them", version, other)}
}

// unchecked returns the operator's report on a rollback in which version has not verified data that the version other
// may have changed. copy is the path of the earlier copy, or "".
func (l layout) unchecked(version, other, copy string) outcome {
	o := outcome{For: version, State: tracking.DataUnchecked, Path: copy,
		Text: fmt.Sprintf("the data were changed by %s, and not checked", other)}
	if copy == "" {
		o.Text = fmt.Sprintf("the data may have been changed by %s, and were not checked; there is no copy", other)
		return o
	}
	o.Text += l.uncopied(copy) + fmt.Sprintf("; the copy from %s is %s", formatUTC(l.measure(copy).written), copy)
	return o
}

// replaced returns the operator's report on a rollback in which the copy m.In replaces the data, which moves to m.Out.
// It takes the versions from o. Call it before the files move.
func (l layout) replaced(o outcome, m move) outcome {
	o = outcome{For: o.For, By: o.By, State: tracking.DataReplaced,
		Text: "the data were restored from the copy from " + formatUTC(l.measure(m.In).written)}
	if exists(l.path) {
		o.Path = m.Out
		o.Text += l.uncopied(m.In) + "; later writes are in " + m.Out
	} else {
		o.Text += ": the data were missing" + l.uncopied(m.In)
	}
	return o
}

func formatUTC(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }

// mapPaths applies f to each non-empty path in n, to convert between stored and absolute paths.
func (n *note) mapPaths(f func(string) string) {
	for _, path := range []*string{&n.Outcome.Path, &n.Move.Out, &n.Move.In, &n.Undo.Aside, &n.Undo.Copy, &n.Unjudged, &n.Copy} {
		if *path != "" {
			*path = f(*path)
		}
	}
}

// escape lets JSON carry a path that is not UTF-8.
func escape(path string) string { return (&url.URL{Path: path}).EscapedPath() }

// unescape decodes a path that escape has encoded. It returns invalid input unchanged.
func unescape(text string) string {
	if path, err := url.PathUnescape(text); err == nil {
		return path
	}
	return text
}

// notePath returns the path of the state file for the copies with the path prefix home.
func notePath(home string) string {
	return filepath.Join(filepath.Dir(home), "."+filepath.Base(home)+".copies.json")
}

// readNote reads the state file that records the last rollback's effect on the data, and any unfinished restore. It
// tries each place where copies may be stored, and returns the zero note if there is no such file.
func (l layout) readNote() (n note, err error) {
	for _, home := range l.homes {
		text, err := os.ReadFile(notePath(home))
		inaccessibleAlternative := home != l.home && errors.Is(err, fs.ErrPermission)
		if errors.Is(err, fs.ErrNotExist) || inaccessibleAlternative {
			continue
		}
		if err == nil {
			err = json.Unmarshal(text, &n)
		}
		if err != nil {
			return n, fmt.Errorf("%s, which records whether the data were being moved, cannot be read: %w; "+
				"verify that the data in %s are complete, then remove that file", notePath(home), err, l.path)
		}

		n.mapPaths(func(path string) string { return absolute(filepath.Dir(home), unescape(path)) })
		return n, nil
	}
	return n, nil
}

// writeNote durably writes n to the data's state file for the next process, and removes state files in the other places
// where copies may be stored. For the zero note it removes them all.
func (l layout) writeNote(n note) error {
	keepsFile := n != note{}
	if keepsFile {
		if err := l.writeNoteFile(n); err != nil {
			return fmt.Errorf("record the state of the data: %w", err)
		}
	}

	for _, home := range l.homes {
		path := notePath(home)
		justWritten := keepsFile && home == l.home
		if !exists(path) || justWritten {
			continue
		}
		if err := errors.Join(os.Remove(path), durable.SyncDir(filepath.Dir(path))); err != nil {
			return err
		}
	}
	return nil
}

// writeNoteFile durably writes n next to the new copies, with paths that are relative to that directory.
func (l layout) writeNoteFile(n note) error {
	dir := filepath.Dir(l.home)
	n.mapPaths(func(path string) string {
		if relative, err := filepath.Rel(dir, path); err == nil {
			return escape(relative)
		}
		return escape(path)
	})
	text, err := json.Marshal(n)
	if err != nil {
		return err
	}

	if err := makeDir(dir); err != nil {
		return err
	}
	return durable.WriteFile(notePath(l.home), text, 0o600)
}
