package upgrade

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/archive/archivetest"
)

// The disk is not blamed for a lack of descriptors, during the upload or after it.
func TestUploadWithoutDescriptors(t *testing.T) {
	for _, op := range []archivetest.Op{archivetest.Put, archivetest.Open} {
		synctest.Test(t, func(t *testing.T) {
			m := newMachine(t)
			store := archivetest.NewFaulty(m.blobs, archivetest.Fault{Op: op, Err: syscall.EMFILE})
			m.edit = func(c *Config) { c.Archives = store }
			p := m.boot()
			defer p.end()
			err := upload(t, p, "1.1.0", 1, archive.PrivateKey{})
			no := wantRefusal(t, err, Unavailable, "StoreFailed")
			if !strings.Contains(no.Remedy, "limit of open files") {
				t.Errorf("%s fails, and the advice is %q", op, no.Remedy)
			}
		})
	}
}
