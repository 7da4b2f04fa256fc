package capabilities

import (
	"os"
	"strings"
	"testing"
)

func TestOfFile(t *testing.T) {
	needsRoot(t)
	path := file(t, t.TempDir(), "f", raw(revision2, 1<<10|1<<13|1<<40, 1<<21, true, 0))
	got, err := OfFile(path)
	if want := Set(1<<10 | 1<<13 | 1<<40); err != nil || got != want {
		t.Errorf("%x, want %x: %v", got, want, err)
	}
	if text := got.String(); text != "cap_net_bind_service,cap_net_raw,cap_checkpoint_restore" && text != "cap_net_bind_service,cap_net_raw,40" {
		t.Errorf("they are called %q", text)
	}
	if got, err := OfFile(os.DevNull); err != nil || got != 0 || got.String() != "" {
		t.Errorf("none are %q: %v", got, err)
	}
	if _, err := OfFile(path + "-not"); !os.IsNotExist(err) && !strings.Contains(err.Error(), "no such file") {
		t.Error(err)
	}
}
