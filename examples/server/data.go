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

// The data format can change between versions. Format 1 has no header; from format 2 on, the first line names the
// format. A version migrates older data to its own format when it starts. Before that, on the first start of its trial,
// package datacopy saves a copy of the data for a rollback.

// errUnreadable is wrapped by the error for data that this version cannot read.
var errUnreadable = fmt.Errorf("%w: they are not whole, or of another version", datacopy.ErrUnreadable)

// header returns the first line of a data file in the given format.
func header(format int) string {
	if format == 1 {
		return ""
	}
	return fmt.Sprintf("{\"format\":%d}\n", format)
}

// formatOf returns the format of the data file at path, or 0 if the file is missing.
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
		return 1, nil // no complete line yet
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

// openData opens the store, and migrates it if it has an older format. Before that, it saves a copy of the data if this
// binary is on trial, or ensures that the data is readable if it was rolled back to.
func (s *server) openData(ctx context.Context, started *upgrade.Started) (err error) {
	s.format, err = strconv.Atoi(format)
	if err != nil {
		return fmt.Errorf("this version was linked with the format %q: %w", format, err)
	}
	s.copies = s.newCopies()
	if err := s.copies.Prepare(started); err != nil {
		return err
	}
	if err := os.Remove(s.dataPath() + ".new"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("remove what is left of a compaction or migration; the next one fails until it is gone", "error", err)
	}
	stored, err := formatOf(s.dataPath())
	older := 0 < stored && stored < s.format
	if err == nil && older && s.irreversible {
		// Forbid a rollback before the migration changes the data.
		if err = started.NoWayBack(ctx); err == nil {
			err = s.copies.ForgetCopies()
		}
	}
	if err == nil && older {
		err = s.migrate(stored)
	}
	if err == nil {
		s.store, err = openStore(s.dataPath(), s.format)
	}
	if err != nil {
		return s.explainOpenError(err, started.UpgradedFrom != "")
	}
	if started.UpgradedFrom == "" { // in an upgrade, clients are waiting and the previous binary has compacted
		s.compact()
	}
	return nil
}

// compact compacts the data file to speed up the next start. A failure loses no data, so it is only logged.
func (s *server) compact() {
	if err := s.store.compact(); err != nil {
		s.log.Warn("compact the data", "error", err)
	}
}

// newCopies returns the manager of the data copies for rollbacks, with this version's checks of the format.
func (s *server) newCopies() *datacopy.Data {
	return datacopy.New(datacopy.Config{
		Path: s.dataPath(), Version: version, Logger: s.log, NoCopy: s.irreversible,
		Check: func(path string) error { return check(path, s.format) },
		Format: func(path string) (string, error) {
			stored, err := formatOf(path)
			return strconv.Itoa(stored), err
		},
	})
}

// check returns an error if the data file at path is damaged, or has a newer format than the given one. It changes
// nothing.
func check(path string, format int) error {
	stored, err := formatOf(path)
	if err != nil {
		return err
	}
	if stored > format {
		return fmt.Errorf("%w: they are of format %d, and this version reads format %d", errUnreadable, stored, format)
	}
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	whole, lines, err := (&store{format: stored, data: map[string]string{}, file: f}).replay()
	if info, e := f.Stat(); err == nil && e == nil && lines == 0 && info.Size() > whole {
		err = fmt.Errorf("%w: not a line is whole", errUnreadable)
	}
	return err
}

// migrate atomically rewrites the data file in this version's format.
func (s *server) migrate(from int) error {
	old, err := openStore(s.dataPath(), from)
	if err != nil {
		return err
	}
	defer old.close()
	s.log.Info("brings the data to a newer format", "from", from, "to", s.format)
	return web.WriteAtomic(s.dataPath(), (&store{format: s.format, data: old.data}).snapshot())
}

// explainOpenError adds the directory to an error from opening the data, and recovery advice if the operator has to
// act.
func (s *server) explainOpenError(err error, onTrial bool) error {
	err = fmt.Errorf("in %s: %w", s.dir, err)
	if !errors.Is(err, errUnreadable) || onTrial { // a binary on trial is rolled back automatically
		return err
	}
	if c, found := s.copies.CopyFor(version); found {
		return fmt.Errorf("%w; a copy of them as %s left them is %s: move it to %s, and start the server again; what was written since is lost then", err, version, c, s.dataPath())
	}
	return fmt.Errorf("%w; put a backup in their place, or start the version that wrote them", err)
}

// release closes the data and the record before a hand-over, because two processes cannot have them open at once.
func (s *server) release(ctx context.Context) error {
	if err := errors.Join(s.copies.Leave(), s.stop(ctx), s.record.Close()); err != nil {
		return errors.Join(err, s.reacquire(ctx))
	}
	return nil
}

// reacquire reopens the record and the data after a hand-over has failed.
func (s *server) reacquire(context.Context) error {
	if err := s.record.Reopen(); err != nil { // the record's lock also protects the data
		return err
	}
	if err := s.copies.TakeBack(); err != nil {
		return err
	}
	if err := s.store.reopen(); err != nil {
		return s.explainOpenError(err, false)
	}
	return nil
}
