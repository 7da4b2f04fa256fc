package durable

import (
	"errors"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// A modelDisk is a file whose syncs take time by the clock of synctest.
type modelDisk struct {
	latency, perMiB time.Duration
	stall           time.Duration // extra duration of the first sync
	failAt          int           // number of the one sync that fails

	dirty   atomic.Int64
	syncs   int
	largest int64 // most bytes written by one sync
}

func (d *modelDisk) Write(p []byte) (int, error) {
	time.Sleep(time.Microsecond)
	d.dirty.Add(int64(len(p)))
	return len(p), nil
}

func (d *modelDisk) Sync() error {
	n := d.dirty.Swap(0)
	time.Sleep(d.stall + d.latency + d.perMiB*time.Duration(n)>>20)
	d.stall, d.largest = 0, max(d.largest, n)
	d.syncs++
	if d.syncs == d.failAt {
		return syscall.EIO
	}
	return nil
}

// fillWith writes mib MiB, ignoring write errors, and returns the error of the final Sync.
func fillWith(b *WriteBehind, mib int) error {
	chunk := make([]byte, 128<<10)
	for range 8 * mib {
		b.Write(chunk)
	}
	return b.Sync()
}

// The disk's queue stays short for other writers, and writing the file takes only slightly longer.
func TestWriteBehindFitsTheDisk(t *testing.T) {
	const mib, ms = 200, time.Millisecond
	for name, c := range map[string]struct {
		disk    *modelDisk
		largest int64
	}{
		"flash":               {&modelDisk{latency: ms / 4, perMiB: 2 * ms}, 1 << 20},
		"flash after a stall": {&modelDisk{latency: ms / 4, perMiB: 2 * ms, stall: 50 * ms}, 1 << 20},
		"network":             {&modelDisk{latency: 2 * ms, perMiB: 8 * ms}, 4 << 20},
		"spinning":            {&modelDisk{latency: 20 * ms, perMiB: 7 * ms}, 16 << 20},
	} {
		synctest.Test(t, func(t *testing.T) {
			d, begun := c.disk, time.Now()
			atOnce := d.stall + d.latency + mib*d.perMiB
			if err := fillWith(NewWriteBehind(d), mib); err != nil || d.dirty.Load() != 0 {
				t.Fatalf("%s: %d bytes are not synced: %v", name, d.dirty.Load(), err)
			}
			if d.largest > c.largest {
				t.Errorf("%s: a sync of %d bytes, want %d at most", name, d.largest, c.largest)
			}
			if took := time.Since(begun); took > atOnce*13/10 {
				t.Errorf("%s: took %v, and %v with one sync", name, took, atOnce)
			}
		})
	}
}

// The kernel reports a write-back error only once. The file must fail whichever sync receives it.
func TestWriteBehindKeepsAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		good := &modelDisk{}
		if err := fillWith(NewWriteBehind(good), 4); err != nil || good.syncs < 3 {
			t.Fatalf("%d syncs: %v", good.syncs, err)
		}
		for n := 1; n <= good.syncs; n++ {
			b := NewWriteBehind(&modelDisk{failAt: n})
			first := fillWith(b, 4)
			_, write := b.Write([]byte{0})
			for _, err := range []error{first, write, b.Sync(), b.Wait()} {
				if !errors.Is(err, syscall.EIO) {
					t.Errorf("after sync %d has failed: %v", n, err)
				}
			}
		}
	})
}
