package staging_test

import (
	"strings"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/faultstore"
	. "github.com/leaderlast/leaderlast/upgrade"
	. "github.com/leaderlast/leaderlast/upgrade/internal/enginetest"
)

// The disk is not blamed for a lack of descriptors, during the upload or after it.
func TestUploadWithoutDescriptors(t *testing.T) {
	for _, op := range []faultstore.Op{faultstore.Put, faultstore.Open} {
		synctest.Test(t, func(t *testing.T) {
			m := NewMachine(t)
			store := faultstore.NewFaulty(m.Blobs, faultstore.Fault{Op: op, Err: syscall.EMFILE})
			m.Edit = func(c *Config) { c.Archives = store }
			p := m.Boot()
			defer p.End()
			err := upload(t, p, "1.1.0", 1, archive.PrivateKey{})
			no := WantRefusal(t, err, Unavailable, "StoreFailed")
			if !strings.Contains(no.Remedy, "limit of open files") {
				t.Errorf("%s fails, and the advice is %q", op, no.Remedy)
			}
		})
	}
}
