package cutoff

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// net/http recovers from the panic of a hook only in the goroutine of the request.
func TestPanicReachesCaller(t *testing.T) {
	defer func() {
		if got := fmt.Sprint(recover()); !strings.HasPrefix(got, "broken") {
			t.Errorf("recovered %s", got)
		}
	}()
	_ = Call(t.Context(), time.Hour, func(context.Context) error { panic("broken") })
}

type warnFunc func(string, ...any)

func (f warnFunc) Warn(msg string, args ...any) { f(msg, args...) }

func TestBlockedLogger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got, began := "", time.Now()
		log := Warnings(warnFunc(func(msg string, args ...any) {
			if msg == "blocks" {
				time.Sleep(time.Minute)
			}
			got += fmt.Sprint(msg, args)
		}))
		if log.Warn("first", 1); got != "first[1]" {
			t.Fatalf("not synchronous: %q", got)
		}
		for _, msg := range []string{"blocks", "lost", "lost"} {
			log.Warn(msg)
		}
		if took := time.Since(began); took != 2*time.Second {
			t.Errorf("waited %v", took)
		}
		time.Sleep(time.Hour)
		log.Warn("last")
		if got != "first[1]blocks[]log lines were dropped while the logger was blocked[lines 2]last[]" {
			t.Error(got)
		}
	})
}
