package proccaps

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/capabilities"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

// OfProcess agrees with another kernel interface.
func TestOfProcess(t *testing.T) {
	p, err := OfProcess()
	if err != nil {
		t.Fatal(err)
	}
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var data [2]unix.CapUserData
	if err := unix.Capget(&header, &data[0]); err != nil {
		t.Fatal(err)
	}
	if want := capabilities.Set(data[0].Permitted) | capabilities.Set(data[1].Permitted)<<32; p.Permitted != want {
		t.Errorf("permitted %x, want %x", p.Permitted, want)
	}
	var bounding capabilities.Set
	for i := range uintptr(64) {
		if in, err := unix.PrctlRetInt(unix.PR_CAPBSET_READ, i, 0, 0, 0); err == nil && in == 1 {
			bounding |= 1 << i
		}
	}
	if p.Bounding != bounding {
		t.Errorf("bounding %x, want %x", p.Bounding, bounding)
	}
}

func TestParseStatus(t *testing.T) {
	const text = "Name:\tcapPrm: 1\nTracerPid:\t0\nCapPrm:\t0000000000002400\nCapEff:\t0000000000000000\nCapBnd:\t000001ffffffffff\nNoNewPrivs:\t0\n"
	plain := Process{Permitted: 0x2400, Bounding: 0x1ffffffffff}
	held := plain
	held.NoGain = true
	for name, c := range map[string]struct {
		old, new string
		want     Process
	}{
		"as it is":             {"", "", plain},
		"no new privileges":    {"NoNewPrivs:\t0", "NoNewPrivs:\t1", held},
		"traced":               {"TracerPid:\t0", "TracerPid:\t812", held},
		"of an older kernel":   {"NoNewPrivs:\t0\n", "", plain},
		"without capabilities": {"CapPrm:", "CapXyz:", Process{}},
		"no number":            {"0000000000002400", "all", Process{}},
	} {
		got, err := parseStatus(strings.Replace(text, c.old, c.new, 1))
		if got != c.want || (err == nil) != (c.want != Process{}) {
			t.Errorf("%s: %+v, want %+v: %v", name, got, c.want, err)
		}
	}
}

// NoGain matches the kernel's behaviour: while it is set, executing a file grants no capabilities.
func TestNoGain(t *testing.T) {
	hosttest.Needs(t, os.Geteuid() == 0, "root")
	tool, err := exec.LookPath("setpriv")
	hosttest.Needs(t, err == nil, "setpriv")
	out, err := exec.Command(tool, "--no-new-privs", "cat", "/proc/self/status").Output()
	if err != nil {
		t.Fatal(err)
	}
	if p, err := parseStatus(string(out)); err != nil || !p.NoGain {
		t.Errorf("%+v, %v", p, err)
	}
}
