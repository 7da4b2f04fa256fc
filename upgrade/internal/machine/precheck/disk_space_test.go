package precheck

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/sysinfo"
)

func TestMargin(t *testing.T) {
	for _, test := range []struct{ need, total, want int64 }{
		{100 << 20, 100 << 30, 64 << 20}, // an ordinary disk
		{10 << 20, 128 << 20, 128 << 20 / 20},
		{2 << 30, 100 << 30, 2 << 30 / 10},
		{60 << 20, 64 << 20, 6 << 20},
	} {
		if got := margin(test.need, test.total); got != test.want {
			t.Errorf("margin(%d, %d) = %d, want %d", test.need, test.total, got, test.want)
		}
	}
}

// If the upgrade cannot fit at all, skipping the check is not suggested, but still works. The reported amount already
// includes the binary's needs on the same disk.
func TestNoFreeSpace(t *testing.T) {
	p := healthyMachine(t)
	p.Store, p.Release.Size = p.Program.Dir(), 1<<60
	c := p.RunOne(t.Context(), "store-space")
	if c.Result != api.Fail || c.Skippable || !strings.Contains(c.Seen, "this includes what dir-space needs") {
		t.Errorf("%+v", c)
	}
	p.Skip = []string{"store-space"}
	if c := p.RunOne(t.Context(), "store-space"); c.Result != api.Skipped {
		t.Errorf("skipped by hand: %+v", c)
	}
}

// The binary's directory needs space for the new and old binaries, and for companions that are both installed and in
// the release.
func TestSpaceInBinaryDirectory(t *testing.T) {
	p := healthyMachine(t)
	own := p.Program.Info.Size()
	p.Companions = []string{"ctl", "missing", "unlisted"}
	for name, size := range map[string]int{"ctl": 100, "unlisted": 1000} {
		if err := os.WriteFile(filepath.Join(p.Program.Dir(), name), make([]byte, size), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	release := p.Release
	p.Release = nil
	if need, files := p.binaryDirNeeds(); need != 2*own+2200 || files != 3 {
		t.Errorf("without a release %d bytes, %d files", need, files)
	}
	p.Release = release
	p.Release.Files = append(p.Release.Files,
		archive.File{Name: "bin/linux/amd64/ctl", Size: 7, Platform: p.Platform},
		archive.File{Name: "bin/linux/amd64/missing", Size: 9, Platform: p.Platform})
	if need, files := p.binaryDirNeeds(); need != own+20+107 || files != 2 {
		t.Errorf("with a release %d bytes, %d files", need, files)
	}
}

func TestArchivePlatformNamesWhatIsThere(t *testing.T) {
	p := healthyMachine(t)
	p.Platform.Arch = "riscv64"
	c := checkOf(t, p, "archive-platform")
	if c.Result != api.Fail || !strings.Contains(c.Seen, "only for linux/amd64") || !strings.Contains(c.Fix.Text, "bin/linux/riscv64/provd") {
		t.Errorf("%+v", c)
	}
	p.Release = nil
	if c := checkOf(t, p, "archive-platform"); c.Result != api.NotRun {
		t.Errorf("%+v", c)
	}
}

func TestStoreSpaceIsNotAskedForTwice(t *testing.T) {
	for _, test := range []struct {
		change func(*Machine)
		want   api.Result
	}{
		{func(p *Machine) {}, api.Fail},
		{func(p *Machine) { p.Staged = true }, api.Pass},
		{func(p *Machine) { p.Store = "" }, api.NotRun},
		{func(p *Machine) { p.Release = nil }, api.NotRun},
		{func(p *Machine) { p.Store = filepath.Join(p.Store, "not", "there", "yet"); p.Release.Size = 1 }, api.Pass},
	} {
		p := healthyMachine(t)
		if _, err := sysinfo.SpaceAt(p.Store); unsupported(err) {
			return
		}
		p.Release.Size = 1 << 60
		test.change(&p)
		if c := checkOf(t, p, "store-space"); c.Result != test.want {
			t.Errorf("want %s: %+v", test.want, c)
		}
	}
}

// Paths in suggested commands are quoted correctly for a shell.
func TestShellLine(t *testing.T) {
	if got, want := sysinfo.ShellLine("sudo", "mv", "/opt/my server/x", "/y"), "sudo mv '/opt/my server/x' /y"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	want := "sudo mkdir -p /etc/systemd/system/provd.service.d && printf '[Service]\\n%s\\n' ReadWritePaths=/opt/provd" +
		" | sudo tee /etc/systemd/system/provd.service.d/upgrade.conf && sudo systemctl daemon-reload && sudo systemctl restart provd.service"
	if got := sysinfo.DropIn("provd.service", "upgrade", "ReadWritePaths=/opt/provd"); got != want {
		t.Errorf("%s\nwant\n%s", got, want)
	}
}

// CheckStoreSpace accepts the size that StoreCapacity reports as available.
func TestStoreCapacity(t *testing.T) {
	p := healthyMachine(t)
	const slack = 16 << 20
	for range 100_000 {
		free, most, err := p.StoreCapacity(0)
		if unsupported(err) {
			return
		}
		if err != nil || most <= 0 || most >= free {
			t.Fatalf("%d of %d free bytes: %v", most, free, err)
		}
		less, more := p.CheckStoreSpace(most-slack, 1), p.CheckStoreSpace(most+slack, 1)
		after, with, err := p.StoreCapacity(1 << 30)
		if err != nil {
			t.Fatal(err)
		}
		if max(after-free, free-after) > slack/16 { // others use this disk too
			continue
		}
		if less.Result != api.Pass || more.Result != api.Fail {
			t.Errorf("just below %d bytes: %+v\njust above: %+v", most, less, more)
		}
		if with < most+800<<20 {
			t.Errorf("%d bytes once 1 GiB has made way, %d before", with, most)
		}
		return
	}
	t.Fatal("the free space of the disk never stands still")
}
