package wait_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leaderlast/leaderlast/internal/wait"
)

// Loops that begin at different times must wake together, and none may spin. No wait may exceed the period,
// because a command waits only that long for the server to recreate its socket.
func TestTickSharesWakeUps(t *testing.T) {
	for offset := time.Duration(0); offset < wait.Routine; offset += 333 * time.Millisecond {
		synctest.Test(t, func(t *testing.T) {
			origin := time.Now()
			time.Sleep(offset)

			for round := range 3 {
				began := time.Now()
				if err := wait.Tick(t.Context(), wait.Routine); err != nil {
					t.Fatal(err)
				}
				slept := time.Since(began)
				spins := round > 0 && slept < wait.Routine/2
				if spins || slept > wait.Routine {
					t.Errorf("offset %v: slept for %v", offset, slept)
				}
				if woke := time.Since(origin); woke%wait.Routine != 0 {
					t.Errorf("offset %v: woke after %v", offset, woke)
				}
				time.Sleep(time.Millisecond) // the check
			}
		})
	}
}
