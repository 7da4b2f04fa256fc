package datafiles

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// slowFormat returns a Format hook that takes delay for the open data of s.
func slowFormat(s *site, delay time.Duration) func(string) (string, error) {
	return func(path string) (string, error) {
		if path == s.Path {
			time.Sleep(delay)
		}
		return format(path)
	}
}

// The library asks periodically, so an operator's question may arrive while Format is answering another one.
func TestReadableDuringAnotherQuestion(t *testing.T) {
	tests := []struct {
		name        string
		formatTakes time.Duration
		cancelOther bool
	}{
		{name: "a quick Format", formatTakes: time.Millisecond},
		{name: "both calls together exceed the limit", formatTakes: 2 * time.Second},
		{name: "the other caller has given up", formatTakes: time.Millisecond, cancelOther: true},
	}
	for _, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			s := newSite(t, file)
			synctest.Test(t, func(t *testing.T) {
				s.Format = slowFormat(s, tt.formatTakes)
				d := s.migrated()
				defer time.Sleep(time.Minute) // until every call has returned

				otherCtx, cancelOther := context.WithCancel(t.Context())
				defer cancelOther()
				go d.Readable(otherCtx, "1")
				synctest.Wait()
				if tt.cancelOther {
					cancelOther()
					synctest.Wait()
				}

				if err := d.Readable(t.Context(), "1"); err == nil {
					t.Error("version 1 is taken to read the format of version 2")
				}
				if !d.Compared() {
					t.Error("the formats count as not compared")
				}
			})
		})
	}
}

// A question that is cancelled has no answer. It is no consent, and the last answer stands.
func TestCancelledReadable(t *testing.T) {
	for name, waitsForAnother := range map[string]bool{"in its own call": false, "behind another call": true} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, file)
			synctest.Test(t, func(t *testing.T) {
				s.Format = slowFormat(s, time.Second)
				d := s.migrated()
				defer time.Sleep(time.Minute) // until every call has returned
				if err := d.Readable(t.Context(), "1"); err == nil {
					t.Fatal("version 1 is taken to read the format of version 2")
				}
				if waitsForAnother {
					go d.Readable(t.Context(), "1")
					synctest.Wait()
				}

				ctx, cancel := context.WithCancel(t.Context())
				time.AfterFunc(time.Millisecond, cancel)
				err := d.Readable(ctx, "1")

				if !errors.Is(err, context.Canceled) {
					t.Errorf("got %v, want the cancellation", err)
				}
				if !d.Compared() {
					t.Error("the earlier comparison of the formats is forgotten")
				}
			})
		})
	}
}
