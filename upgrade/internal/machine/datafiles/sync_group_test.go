package datafiles

import (
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

func TestSyncsOverlapUpToTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		group := newSyncGroup()
		disk := make(chan struct{})
		var begun atomic.Int64
		result := make(chan error, 1)
		go func() {
			for range 2 * maxSyncs {
				group.start(func() error {
					begun.Add(1)
					<-disk
					return nil
				})
			}
			result <- group.wait()
		}()

		synctest.Wait()
		if begun.Load() != maxSyncs {
			t.Errorf("%d syncs are under way, want %d", begun.Load(), maxSyncs)
		}

		for range 2*maxSyncs - 1 {
			disk <- struct{}{}
		}
		synctest.Wait()
		if len(result) > 0 {
			t.Error("wait has returned before the last sync")
		}

		close(disk)
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
}

func TestFailedSyncIsNotForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		group := newSyncGroup()
		failure := errors.New("the disk has failed")
		group.start(func() error { return failure })
		synctest.Wait()

		if err := group.start(func() error { return nil }); err != failure {
			t.Errorf("the next start returns %v", err)
		}
		if err := group.wait(); err != failure {
			t.Errorf("wait returns %v", err)
		}
	})
}
