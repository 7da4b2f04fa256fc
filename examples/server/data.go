package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"github.com/leaderlast/leaderlast/examples/internal/web"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
)

// The data change with the versions. Format 1 is lines alone; from 2 on the first
// line says which format follows. A version reads its own format, and brings older
// data to it at its start. Before it opens them, at its first start on trial, package
// datacopy keeps a copy of them for the version that ran before.

// errUnreadable is wrapped by the error for data that this version cannot read.
var errUnreadable = fmt.Errorf("%w: they are not whole, or of another version", datacopy.ErrUnreadable)

// header is the first line of the data in a format.
func header(format int) string {
	if format == 1 {
		return ""
	}
	return fmt.Sprintf("{\"format\":%d}\n", format)
}

// formatOf is the format of the data at path; 0 if there are none.
func formatOf(path string) (int, error) {
	f, err := os.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	defer f.Close()
	line, err := bufio.NewReader(f).ReadBytes('\n')
	if errors.Is(err, io.EOF) {
		return 1, nil // nothing whole in it
	}
	if err != nil {
		return 0, err
	}
	h := struct {
		Format int `json:"format"`
	}{1}
	if err := json.Unmarshal(withoutTorn(line), &h); err != nil {
		return 0, fmt.Errorf("%w: the first line: %w", errUnreadable, err)
	}
	return h.Format, nil
}

func (s *server) dataPath() string { return filepath.Join(s.dir, "kv.log") }

// openData opens the data. On trial it keeps a copy of them first; put back, it
// sees to it that they are such that it can read them; newer than they are, it
// brings them to its own format.
func (s *server) openData(ctx context.Context, started *upgrade.Started) (err error) {
	if s.format, err = strconv.Atoi(format); err != nil {
		return fmt.Errorf("this version was linked with the format %q: %w", format, err)
	}
	s.copies = s.newCopies()
	if err := s.copies.Prepare(started); err != nil {
		return err
	}
	if err := os.Remove(s.dataPath() + ".new"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("remove what is left of a compaction or migration; the next one fails until it is gone", "error", err)
	}
	there, err := formatOf(s.dataPath())
	older := 0 < there && there < s.format
	if err == nil && older && s.noWayBack {
		// Before the data change: from here on the version before is not put back.
		if err = started.NoWayBack(ctx); err == nil {
			err = s.copies.ForgetCopies()
		}
	}
	if err == nil && older {
		err = s.migrate(there)
	}
	if err == nil {
		s.store, err = openStore(s.dataPath(), s.format)
	}
	if err != nil {
		return s.unreadable(err, started.UpgradedFrom != "")
	}
	if started.UpgradedFrom == "" { // else clients wait, and the program before has seen to it
		s.compact()
	}
	return nil
}

// compact shortens the next start. If it fails, that takes longer, and nothing is lost.
func (s *server) compact() {
	if err := s.store.compact(); err != nil {
		s.log.Warn("compact the data", "error", err)
	}
}

// newCopies are the copies of the data, which this version judges.
func (s *server) newCopies() *datacopy.Data {
	return datacopy.New(datacopy.Config{
		Path: s.dataPath(), Version: version, Logger: s.log, NoCopy: s.noWayBack,
		Check: func(path string) error { return check(path, s.format) },
		Format: func(path string) (string, error) {
			there, err := formatOf(path)
			return strconv.Itoa(there), err
		},
	})
}

// check says why data cannot be read that are to be of that format, or of an older one.
// It changes nothing.
func check(path string, format int) error {
	there, err := formatOf(path)
	if err != nil {
		return err
	}
	if there > format {
		return fmt.Errorf("%w: they are of format %d, and this version reads format %d", errUnreadable, there, format)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	whole, lines, err := (&store{format: there, data: map[string]string{}, file: f}).replay()
	if info, e := f.Stat(); err == nil && e == nil && lines == 0 && info.Size() > whole {
		err = fmt.Errorf("%w: not a line is whole", errUnreadable)
	}
	return err
}

// migrate brings the data to the format of this version, so that a crash leaves
// the old ones or the new ones whole.
func (s *server) migrate(from int) error {
	old, err := openStore(s.dataPath(), from)
	if err != nil {
		return err
	}
	defer old.close()
	s.log.Info("brings the data to a newer format", "from", from, "to", s.format)
	return web.WriteWhole(s.dataPath(), (&store{format: s.format, data: old.data}).snapshot())
}

// unreadable is err, which kept the data from being opened, with what to do.
func (s *server) unreadable(err error, onTrial bool) error {
	err = fmt.Errorf("in %s: %w", s.dir, err)
	if !errors.Is(err, errUnreadable) || onTrial { // that one is put back
		return err
	}
	if c, found := s.copies.CopyFor(version); found {
		return fmt.Errorf("%w; a copy of them as %s left them is %s: move it to %s, and start the server again; what was written since is lost then", err, version, c, s.dataPath())
	}
	return fmt.Errorf("%w; put a backup in their place, or start the version that wrote them", err)
}

// release lets go of what two servers cannot have at once: for the next program,
// which is started beside this one.
func (s *server) release(ctx context.Context) error {
	if err := errors.Join(s.copies.Leave(), s.stop(ctx), s.record.Close()); err != nil {
		return errors.Join(err, s.reacquire(ctx))
	}
	return nil
}

// reacquire takes back what release let go of: the next program came to nothing.
func (s *server) reacquire(context.Context) error {
	if err := s.record.Reopen(); err != nil { // nobody else has the data then
		return err
	}
	if err := s.copies.TakeBack(); err != nil {
		return err
	}
	if err := s.store.reopen(); err != nil {
		return s.unreadable(err, false)
	}
	return nil
}
