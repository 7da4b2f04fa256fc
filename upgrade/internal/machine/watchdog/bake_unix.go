//go:build unix

package watchdog

import (
	"context"
	"fmt"
	"time"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

const (
	bakePoll     = time.Second      // how often the journal is asked whether the bake time goes on
	maxBakePause = 10 * time.Second // before a binary is started again that has crashed too often, and has to stay
)

// bakeActive reports whether the journal says that the bake time goes on, or cannot be read at this moment.
func (w *watchdog) bakeActive() bool {
	j, err := journal.Load(binfile.Program{Path: w.binary})
	return err != nil || j.Bake.Active()
}

// frozenLimit is how long a server may send no heartbeat. It has to be several intervals, however short Confirm is.
func (w *watchdog) frozenLimit() time.Duration { return max(w.Confirm, 5*guard.BeatInterval) }

// awaitPutBack waits for the command put-back, which freezes the server while it works, and reports whether it had to.
func (w *watchdog) awaitPutBack() bool {
	began := time.Now()
	sysinfo.AwaitStart(binfile.Program{Path: w.binary})
	return time.Since(began) > deliveryTime
}

// killFrozen kills a server whose heartbeats have stopped, and treats that as a crash.
func (w *watchdog) killFrozen() int {
	why := fmt.Sprintf("sent no heartbeat for %v", w.frozenLimit())
	if err := w.kill(why); err != nil {
		return w.logError(err)
	}
	return w.restart("it "+why+", and was killed", true)
}

// restart follows the death of a server in its bake time. This process counts the crash, rolls back if that was one
// too many, and becomes the server. Before that it starts its own successor, so no start goes unwatched.
func (w *watchdog) restart(how string, killed bool) int {
	outliveTerminal()
	ctx := context.Background()
	s, _, err := w.inspect()
	if err != nil {
		return w.logError(fmt.Errorf("it died after its trial, and is not started again: %w; start it", err))
	}
	j := s.Ledger.Now()
	if !j.Bake.Active() && !killed || w.stoppedOnRequest() {
		return 0
	}
	var why journal.Failure
	if j.Bakes() { // or else a turn or the command put-back has changed the files, and the next start sees to that
		err = s.Ledger.Note(func(j *journal.Journal) {
			j.Bake.CountCrash()
			j.Bake.Running = false
		})
		if err == nil {
			why, err = s.FailBake(ctx)
		}
	}
	if why.Why != "" {
		w.log("it " + why.Why + "; the watchdog rolls back to the previous binary and starts it")
		err = s.PutFilesBack(ctx, why)
	} else {
		w.log(fmt.Sprintf("it died %s (%s); the watchdog restarts the server", j.Bake.Period(), how))
	}
	if err != nil {
		w.logError(err)
	}
	if b := j.Bake; why.Why == "" && b.Crashes >= b.Limit {
		until := time.Now().Add(min(time.Duration(1+b.Crashes-b.Limit)*time.Second, maxBakePause))
		for time.Now().Before(until) && !w.stoppedOnRequest() {
			time.Sleep(deliveryTime)
		}
	}
	env := w.env
	if why.Why == "" && j.Bakes() {
		if next, err := Start(ctx, s, w.Config); err != nil {
			w.logError(fmt.Errorf("its next start has no watchdog: %w", err))
		} else {
			_ = s.Ledger.Note(func(j *journal.Journal) { j.Bake.Watcher = next.Watcher }) // for the command put-back to name
			s.Life.Set(next)
			s.Life.Hand()
			env = append(env, guard.LifeEnv+"="+startup.Getenv(guard.LifeEnv))
		}
	}
	if w.stoppedOnRequest() {
		s.Life.Over()
		return 0
	}
	err = s.ExecAgain(append(env, w.lent.passOnExec()...))
	s.Life.Over()
	return w.logError(fmt.Errorf("%s could not be started again: %w; start it", w.binary, err))
}
