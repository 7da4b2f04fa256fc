package oldproc

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/leaderlast/leaderlast/internal/cutoff"
	"github.com/leaderlast/leaderlast/internal/linger"
	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/oldfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/record"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// A Self manages this process's role as the old process of a hand-over. Set the exported fields before its first use.
type Self struct {
	Started     *guard.Started
	StopTimeout time.Duration
	Packaged    bool           // nothing may be written next to the binary
	Data        string         // linger.Hooks.Data
	File        *tracking.File // the record, if it is a file that only one process can open
	Fleet       *record.Record // nil outside fleets

	Unfit func(context.Context) bool // linger.Hooks.Unfit

	fenced  atomic.Bool // a successor now writes the record and the journal
	last    atomic.Pointer[snapshot]
	listed  atomic.Pointer[api.OldProcess] // this process as of the start of its latest hand-over
	retired chan struct{}
}

// NewSelf returns the hand-over state of a process that is serving, and has not started a successor.
func NewSelf(started *guard.Started) *Self {
	return &Self{Started: started, retired: make(chan struct{})}
}

// Retired returns a channel that is closed once this process will never serve again. The engine then stops its
// background work.
func (s *Self) Retired() <-chan struct{} { return s.retired }

// Accepting lists this process as an old one if it serves the clients for its successor. The HTTP API reaches this
// process meanwhile. sockets may be nil.
func (s *Self) Accepting(sockets socketcontrol.Control) []api.OldProcess {
	if sockets == nil || !sockets.ServesForSuccessor() || s.listed.Load() == nil {
		return nil
	}

	own := *s.listed.Load()
	own.Accepting = true
	return []api.OldProcess{own}
}

// Describe adds to ctx what the checks of a hand-over need to know about this server.
func (s *Self) Describe(ctx context.Context) context.Context {
	return linger.With(ctx, func(h *linger.Hooks) {
		h.StopTimeout = s.StopTimeout
		h.Data = s.Data
		if s.File != nil {
			h.OwnLock = filepath.Base(s.File.Path()) + ".lock"
		}
	})
}

// Attach wraps the restart method m so that it reports the stages of a hand-over to s, through the hooks of package
// linger. Only restart.Sockets.HandOver calls these hooks.
func (s *Self) Attach(m restart.Method) restart.Method {
	check := m.Check
	warnings := m.Warnings
	start := m.Restart
	if warnings != nil {
		m.Warnings = func(ctx context.Context) []error { return warnings(s.Describe(ctx)) }
	}
	if check != nil {
		m.Check = func(ctx context.Context, path string) error { return check(s.Describe(ctx), path) }
	}
	m.Restart = func(ctx context.Context, path string) error { return s.restartWithHooks(ctx, start, path) }
	return m
}

// restartWithHooks calls start, the restart function of a method, with the hooks of one hand-over. If start returns,
// this process writes the record and the journal again.
func (s *Self) restartWithHooks(ctx context.Context, start func(context.Context, string) error, path string) error {
	h := &handOver{Self: s, engine: ctx}
	resume := sync.OnceValue(h.resume)
	withHooks := linger.With(s.Describe(ctx), func(hooks *linger.Hooks) {
		hooks.Begin = h.begin
		hooks.EndStandby = h.retire
		hooks.End = h.end
		hooks.Unfit = s.Unfit

		// A waiting command must not get the status from before the hand-over.
		hooks.Resume = func() { _ = resume() } // the later call reports the error
	})

	err := start(withHooks, path)
	if resumeErr := resume(); resumeErr != nil {
		return errors.Join(err, fmt.Errorf("%w: %w", restart.ErrNotReacquired, resumeErr))
	}
	return err
}

// A handOver is the state of one attempt to hand the sockets over to a new process.
type handOver struct {
	*Self
	engine      context.Context // done when the server is asked to stop
	stopCtx     context.Context // done when this process should exit; nil before begin
	requestStop context.CancelCauseFunc
	watching    sync.WaitGroup
	standby     func() linger.Work // returns the open work, until retire
	resumed     chan struct{}

	mu    sync.Mutex
	file  *os.File // nil in a rollback that could not create it
	entry oldfile.Entry
	terms linger.Terms // zero before retire
}

// begin is called before the successor starts. It registers this process as an old one, and stops its writes to the
// record and the journal. The returned context is cancelled when this process should exit.
func (h *handOver) begin(openWork func() linger.Work) (stopCtx context.Context, err error) {
	ownDigest, err := h.Started.Program.Digest(h.engine)
	if err != nil {
		return nil, err
	}
	// A rollback goes ahead even without a status file.
	if err := h.createStatusFile(); err != nil && !cutoff.InRollback(h.engine) {
		return nil, fmt.Errorf("register this process as an old one: %w", err)
	}
	h.stopCtx, h.requestStop = context.WithCancelCause(context.Background())

	// From here on, the successor writes the record and the journal.
	h.fenced.Store(true)
	h.Started.Journal.Lend()
	h.Started.PauseMarks()

	// Publish the open work, and watch for a reason to exit.
	h.standby = openWork
	h.resumed = make(chan struct{})
	h.update(func() {}) // without an edit, this only refreshes the status file
	h.watching.Go(h.trackWork)
	h.watching.Go(func() { h.watch(ownDigest) })
	if h.Fleet != nil {
		h.watching.Go(h.watchFleet)
	}

	// If the record is a file, only one process can open it. Close it for the successor.
	return h.stopCtx, h.closeFile(h.engine)
}

// createStatusFile creates the file that lists this process as the newest of the old ones, standing by.
func (h *handOver) createStatusFile() (err error) {
	h.entry.OldProcess = api.OldProcess{
		PID:     os.Getpid(),
		Version: h.Started.Identity.Version,
		State:   api.OldStandby,
		Since:   time.Now().UTC(),
	}
	h.entry.Restart = cutoff.RestartID(h.engine)
	h.listed.Store(new(h.entry.OldProcess))

	program := h.Started.Program
	upgradeDir := h.Started.Barrier().Dir
	if older := oldfile.List(program, upgradeDir); len(older) > 0 {
		h.entry.Order = older[len(older)-1].Order + 1
	}

	// The status file normally goes next to the binary.
	if h.Packaged && h.entry.Restart != "" {
		// This is a rolling restart of a packaged server, which must write nothing next to its binary.
		program = oldfile.In(upgradeDir, program)
	}
	h.file, err = oldfile.Create(program, h.entry)
	return err
}

// resume undoes begin after the successor has failed, so that this process writes the record and the journal again.
func (h *handOver) resume() (err error) {
	if h.stopCtx == nil {
		return nil // begin was not called, or failed before it changed anything
	}

	// Stop the goroutines that begin has started.
	h.requestStop(nil)
	close(h.resumed)
	h.watching.Wait()

	h.releaseStatusFile()

	// Take back the journal and the record.
	_ = h.Started.Journal.Reload() // the turn repeats this, and reports the error
	h.Started.ResumeMarks()
	if h.File != nil { // File is not the status file but the record, which begin has closed
		err = h.File.Reopen()
	}
	h.fenced.Store(false)
	return err
}

// releaseStatusFile closes and removes this process's status file, if it has one. The file stays if the entry is marked
// as Ended: this process then restarts, and the next one needs the file to report aborted work.
func (h *handOver) releaseStatusFile() {
	if h.file == nil {
		return
	}
	if !h.entry.Ended {
		_ = os.Remove(h.file.Name()) // on error, the next process removes it
	}
	h.file.Close()
}

// retire is called when the successor has taken over permanently. From then on, this process only finishes its work,
// within the limits in t.
func (h *handOver) retire(t linger.Terms) {
	h.Started.Lock.Close() // otherwise a rollback to this binary would look like a second server
	close(h.retired)
	context.AfterFunc(h.engine, func() { h.requestStop(errors.New("it was asked to stop")) })
	h.update(func() { h.terms = t })
}

// trackWork periodically writes this process's open connections and jobs to its status file, so that a successor can
// report the loss if it is killed.
func (h *handOver) trackWork() {
	for {
		select {
		case <-h.resumed:
			return
		case <-time.After(countInterval):
			h.update(func() {})
		}
	}
}

// end records in the status file that this process exits in an orderly way. cut describes any aborted work.
func (h *handOver) end(cut string) {
	h.update(func() {
		h.entry.Ended = true
		h.entry.Cut = cut
	})
}

// update calls edit under the lock, and refreshes the counts of open work in h.entry. If the entry has changed, update
// writes it to this old process's status file, which its successors read.
func (h *handOver) update(edit func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	before := h.entry
	edit()

	retired := h.terms.Holds != nil
	if retired {
		h.refreshRetiredEntry()
	} else {
		work := h.standby()
		h.entry.Connections = work.Connections
		h.entry.Jobs = work.Jobs
	}

	if h.file != nil && h.entry != before {
		_ = h.entry.Write(h.file) // on error, the lock on the file still shows that the process lives
	}
}

// refreshRetiredEntry copies the open work of this retired process into h.entry, with the state and the deadline that
// follow from it. The caller holds h.mu.
func (h *handOver) refreshRetiredEntry() {
	entry := &h.entry
	work := h.terms.Holds()
	entry.Connections = work.Connections
	entry.Jobs = work.Jobs
	entry.InStop = work.InStop
	if work.Hurried {
		entry.State = api.OldStopping
		entry.Until = time.Time{}
	} else {
		entry.State = api.OldFinishing
		entry.Until = work.Until.UTC()
	}
}
