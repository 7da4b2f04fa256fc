package datafiles

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
)

// A verdict is the result of checking whether this version can use the data.
type verdict struct {
	same                    bool  // the data equals the copy; the targets of links are not compared
	checked                 bool  // Check has accepted the data
	sameFormat, otherFormat bool  // how the data's Format compares with the copy's, if known
	bad                     error // why the data cannot be read; wraps ErrUnreadable
}

// undecided reports whether the data has changed, and neither Check nor any other test has accepted or rejected it.
func (v verdict) undecided() bool { return !v.same && !v.checked && v.bad == nil }

// judge determines whether this version can read the closed data, using the application's hooks and the copy at the
// given path, which may be "". An error means that the check itself failed, and implies nothing about the data.
func (s *Set) judge(l layout, copy string) (verdict, error) {
	if copy == "" {
		if !exists(l.path) {
			return verdict{}, nil // there is nothing to read, and no copy shows that there should be
		}
		return s.askCheckHook(l, verdict{})
	}

	result := verdict{same: l.same(l.path, copy)}

	// A link that leads out of the data points to a file that was not copied. That file may have changed unnoticed.
	sharesFiles := len(l.outwardLinks(copy)) > 0
	switch {
	case result.same && !sharesFiles:
		return result, nil // the data is exactly as this version left it
	case !exists(l.path):
		return verdict{bad: fmt.Errorf("%w: they are missing", ErrUnreadable)}, nil
	case l.measure(l.path).size == 0 && l.measure(copy).size > 0:
		return verdict{bad: fmt.Errorf("%w: they are empty", ErrUnreadable)}, nil
	}

	result, err := s.askCheckHook(l, result)
	if err != nil || result.bad != nil {
		return result, err
	}

	result = s.askFormatHook(l, copy, result)
	if sharesFiles { // an equal format then proves nothing
		result.sameFormat = false
	}
	return result, nil
}

// askCheckHook returns result with the answer of the application's Check hook, if it has one, about the data. An error
// means that the hook itself has failed.
func (s *Set) askCheckHook(l layout, result verdict) (verdict, error) {
	if s.Check == nil {
		return result, nil
	}

	err := s.Check(l.Path)
	switch {
	case err == nil:
		result.checked = true
	case errors.Is(err, ErrUnreadable):
		result.bad = err
	case errors.Is(err, fs.ErrNotExist): // one of the data's files is missing
		result.bad = fmt.Errorf("%w: %w", ErrUnreadable, err)
	default:
		return result, fmt.Errorf("check them: %w", err)
	}
	return result, nil
}

// askFormatHook returns result with how the formats of the data and of the copy at the given path compare, if the
// application has a Format hook. Another format makes the data unreadable, unless Check has accepted it.
func (s *Set) askFormatHook(l layout, copy string, result verdict) verdict {
	if s.Format == nil {
		return result
	}
	if result.same {
		return result // equal files have nothing to compare
	}

	copyFormat, dataFormat, err := s.formats(l, copy)
	switch {
	case err != nil: // the format then counts as unknown
		s.Logger.Warn("cannot determine the format of the data", "error", err)
	case dataFormat == copyFormat:
		result.sameFormat = true
	case result.checked:
		result.otherFormat = true
	default:
		result.bad = fmt.Errorf("%w: they have format %s, but this version left them in format %s",
			ErrUnreadable, dataFormat, copyFormat)
	}
	return result
}

// formats returns the data format that the application's Format hook reports for the copy (then) and for the current
// data (now). A difference means that the data was migrated since the copy was made.
func (s *Set) formats(l layout, copy string) (then, now string, err error) {
	l.preservingTimes(copy, func() { then, err = s.Format(copy) })
	if err == nil {
		now, err = s.Format(l.Path)
	}
	return then, now, err
}

// Readable returns an error if the Format hook shows that the earlier version could not read the open data. It returns
// nil if the hook is missing or blocks; StillReadable checks again once the data is closed.
func (s *Set) Readable(ctx context.Context, version string) error {
	if s.Format == nil {
		return nil
	}

	err := s.formatCalls.Call(ctx, cutoff.FormatOfOpenData, func(context.Context) error {
		return s.StillReadable(version)
	})
	if !errors.Is(err, cutoff.ErrAbandoned) {
		// The hook has answered, so the formats were compared if there is a copy.
		_, hasCopy := s.CopyFor(version)
		s.compared.Store(hasCopy)
		return err
	}
	if ctx.Err() != nil {
		return context.Cause(ctx) // this says nothing about the hook or the data
	}

	// The hook blocks. Only the call that it blocks in logs that.
	if !errors.Is(err, cutoff.ErrEarlierCall) {
		s.Logger.Warn("Format does not answer while the data are open, retrying after they are closed", "error", err)
	}
	s.compared.Store(false)
	return nil
}

// ReadableAfterStop is like StillReadable, for a rollback that has just closed the data. It abandons a Format hook that
// takes longer than limit.
func (s *Set) ReadableAfterStop(ctx context.Context, version string, limit time.Duration) error {
	return s.formatCalls.CallWithin(ctx, cutoff.FormatInRollback, limit, func(context.Context) error {
		return s.StillReadable(version)
	})
}

// StillReadable returns an error if the Format hook fails, or finds that the data and the copy for version differ in
// format, so that version could not read the data after a rollback. It has no time limit, so the data should be closed.
func (s *Set) StillReadable(version string) error {
	l := s.layout()
	k, found := l.latest(version)
	if s.Format == nil || !found {
		return nil
	}
	then, now, err := s.formats(l, k.path)
	if err == nil && now != then {
		err = fmt.Errorf("the data now have format %s, and all writes since the copy %s would be lost", now, k.path)
	}
	return err
}
