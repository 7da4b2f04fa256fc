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

	// In format 1, the first line is a change, which leaves this default in place.
	var first struct {
		Format int `json:"format"`
	}
	first.Format = 1
	if err := json.Unmarshal(withoutTorn(line), &first); err != nil {
		return 0, fmt.Errorf("%w: the first line: %w", errUnreadable, err)
	}
	return first.Format, nil
}

func (s *server) dataPath() string { return filepath.Join(s.dir, "kv.log") }

// openData opens the store, and migrates it if it has an older format.
func (s *server) openData(ctx context.Context, started *upgrade.Started) (err error) {
	s.format, err = strconv.Atoi(format)
	if err != nil {
		return fmt.Errorf("this version was linked with the format %q: %w", format, err)
	}

	// Prepare saves a copy of the data if this binary is on trial. After a rollback, it ensures that the data is
	// readable.
	s.copies = s.newCopies()
	if err := s.copies.Prepare(started); err != nil {
		return err
	}
	if err := os.Remove(s.dataPath() + ".new"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		s.log.Warn("remove what is left of a compaction or migration; the next one fails until it is gone", "error", err)
	}

	onTrial := started.UpgradedFrom != ""
	s.store, err = s.migrateAndOpen(ctx, started)
	if err != nil {
		return s.explainOpenError(err, onTrial)
	}

	// In an upgrade, clients are waiting, and the previous binary has just compacted the data.
	if !onTrial {
		s.compact()
	}
	return nil
}

// migrateAndOpen brings the data to this version's format, and returns the open store.
func (s *server) migrateAndOpen(ctx context.Context, started *upgrade.Started) (*store, error) {
	stored, err := formatOf(s.dataPath())
	if err != nil {
		return nil, err
	}
	needsMigration := 0 < stored && stored < s.format
	if !needsMigration {
		return openStore(s.dataPath(), s.format)
	}

	if s.irreversible {
		// Forbid a rollback before the migration changes the data.
		if err := started.NoWayBack(ctx); err != nil {
			return nil, err
		}
		if err := s.copies.ForgetCopies(); err != nil {
			return nil, err
		}
	}

	if err := s.migrate(stored); err != nil {
		return nil, err
	}
	return openStore(s.dataPath(), s.format)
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
		Path:    s.dataPath(),
		Version: version,
		Logger:  s.log,
		NoCopy:  s.irreversible,
		Check:   func(path string) error { return check(path, s.format) },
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
		return wrongFormat(stored, format)
	}

	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()

	scratch := &store{format: stored, data: map[string]string{}, file: file}
	end, lines, err := scratch.replay()
	if err != nil {
		return err
	}

	// A crash may truncate the last line. A file that has content but no complete line is not trusted.
	if info, err := file.Stat(); err == nil && lines == 0 && info.Size() > end {
		return fmt.Errorf("%w: not a line is whole", errUnreadable)
	}
	return nil
}

// wrongFormat returns the error for data in the format stored, if this version reads another one.
func wrongFormat(stored, format int) error {
	return fmt.Errorf("%w: they are of format %d, and this version reads format %d", errUnreadable, stored, format)
}

// migrate atomically rewrites the data file in this version's format.
func (s *server) migrate(from int) error {
	old, err := openStore(s.dataPath(), from)
	if err != nil {
		return err
	}
	defer old.close()

	s.log.Info("brings the data to a newer format", "from", from, "to", s.format)
	migrated := &store{format: s.format, data: old.data}
	return web.WriteAtomic(s.dataPath(), migrated.snapshot())
}

// explainOpenError adds the directory to an error from opening the data, and recovery advice if the operator has to
// act.
func (s *server) explainOpenError(err error, onTrial bool) error {
	err = fmt.Errorf("in %s: %w", s.dir, err)
	if !errors.Is(err, errUnreadable) {
		return err
	}
	if onTrial {
		return err // this binary is rolled back automatically
	}

	if backup, found := s.copies.CopyFor(version); found {
		return fmt.Errorf("%w; a copy of them as %s left them is %s: move it to %s, and start the server again; "+
			"what was written since is lost then", err, version, backup, s.dataPath())
	}
	return fmt.Errorf("%w; put a backup in their place, or start the version that wrote them", err)
}

// release closes the data and the record before a hand-over, because two processes cannot have them open at once.
func (s *server) release(ctx context.Context) error {
	if err := errors.Join(s.copies.Leave(), s.stop(ctx), s.record.Close()); err != nil {
		// The hand-over is off, so this process has to keep serving.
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
		const onTrial = false // nothing rolls this process back
		return s.explainOpenError(err, onTrial)
	}
	return nil
}
