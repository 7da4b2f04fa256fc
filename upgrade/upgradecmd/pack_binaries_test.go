package upgradecmd

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// s390x is the ELF header of a binary that does not run here.
const s390x = "\x7fELF\x02\x02\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x02\x00\x16"

// crossCompiled returns the parts that pack reads of a Go server for another machine.
func crossCompiled(system string) string {
	return s390x + "LEADERLAST_PROBE\nbuild\t-compiler=gc\nbuild\tGOOS=" + system + "\n"
}

// buildStub returns a native binary that runs the script appended to it.
func buildStub(t *testing.T) string {
	t.Helper()
	hosttest.Needs(t, runtime.GOOS == "linux", "binaries that run with appended data")
	file := filepath.Join(t.TempDir(), "stub")
	out, err := exec.Command("go", "build", "-buildvcs=false", "-ldflags=-s -w", "-o", file, "./testdata/stub").CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return contentOf(t, file) + "\x00"
}

func TestPackShortForm(t *testing.T) {
	tiertest.Slow(t)
	stub := buildStub(t)
	t.Chdir(t.TempDir())
	command(t, CodeOK, "keygen", "--out", "release", "--no-password")
	for name, text := range map[string]string{
		"bin/provd": stub + answers("provd", "4.12.0"),
		"provctl":   stub,
		"kvd":       stub + answers("kvd", "v1.0.0"),
		"fips":      stub + answers("provd", `4.12.0","variant":"fips`),
		"branch":    stub + answers("provd", "x/../../y"),
		"scoped":    stub + answers("acme/provd", "4.12.0"),
		"dies":      stub + "exit 1 # LEADERLAST_PROBE",
		"script":    answers("provd", "4.12.0"),
		"empty":     "",
		"cross":     crossCompiled("linux"),
		"freebsd":   crossCompiled("freebsd"),
		"solaris":   crossCompiled("solaris"),
		"garbled":   s390x + "LEADERLAST_PROBE\nbuild\t-compiler=next constant",
		"bsd-c":     s390x[:7] + "\x09" + s390x[8:],
		"mac":       "\xcf\xfa\xed\xfe\x0c\x00\x00\x01\x00\x00\x00\x00\x02\x00\x00\x00",

		"bin/linux/s390x/provd": crossCompiled("linux"),
	} {
		save(t, name, text)
	}
	for _, name := range []string{"a.out", "provd.new"} {
		err := os.Symlink("bin/provd", name)
		if err != nil {
			t.Fatal(err)
		}
	}
	native := "bin/linux/" + runtime.GOARCH
	for _, c := range []struct {
		args string
		code int
		want string // texts, separated by |
	}{
		{"--key release.key bin/provd", CodeOK,
			"provd 4.12.0, counter 4001200009999|pack with --counter|Install it: provd upgrade provd-4.12.0.zip"},
		{"--format tar.gz a.out", CodeOK, native + "/provd |NOT signed|sign --key KEY provd-4.12.0.tar.gz"},
		{"--counter 7 --out a.zip a.out", CodeOK, "counter 7 Sign it"},
		{"--out a.zip cross provctl provd.new", CodeOK, native + "/provd |" + native + "/provctl |bin/linux/s390x/provd |only servers"},
		{"--out a.zip fips", CodeOK, native + "/fips/provd "},
		{"kvd", CodeOK, native + "/kvd |kvd-v1.0.0.zip"},
		{"--version 1.0.0 freebsd mac", CodeOK, "bin/freebsd/s390x/provd |bin/darwin/arm64/provd "},
		{"--version 1.0.0 garbled", CodeOK, "bin/linux/s390x/provd "},
		{"--product provd kvd", CodeUsage, "reports product kvd"},
		{"--version 4.13.0 a.out", CodeUsage, "reports version 4.12.0"},
		{"--expires 2020-01-01 a.out", CodeUsage, "in the past"},
		{"cross", CodeUsage, "--version is required: cross is built for linux/s390x"},
		{"dies", CodeUsage, "--version is required: dies failed the version probe"},
		{"--version 4.12.0 --key release.key dies", CodeUsage, "pack without a key"},
		{"provctl", CodeUsage, "built without this library"},
		{"bin/provd provd.new", CodeUsage, "which is the server"},
		{"a.out provctl", CodeUsage, "which is the server"},
		{"script", CodeUsage, "bin/<os>/<arch>/script=script"},
		{"empty", CodeUsage, "cannot determine the platform"},
		{"solaris", CodeUsage, "cannot determine the platform"},
		{"bsd-c", CodeUsage, "cannot determine the platform"},
		{"a.out release.key", CodeUsage, "cannot determine the platform of release.key"},
		{"--counter 7 branch", CodeUsage, "--out is required"},
		{"--out a.zip scoped", CodeUsage, "not a file name"},
		{"--out bin/provd a.out", CodeUsage, "would replace a.out"},
		{"mistyped", CodeError, "no such file"},
		{"--version 4.12.0 --out a.zip bin/linux/s390x/provd", CodeUsage, "--counter is required"},
		{"--version 4.12.0 --out a.zip bin/linux/s390x/provd=cross", CodeUsage, "--counter is required"},
	} {
		t.Run(c.args, func(t *testing.T) {
			wantOutput(t, command(t, c.code, strings.Fields("pack --stored "+c.args)...), strings.Split(c.want, "|")...)
		})
	}
	command(t, CodeOK, "inspect", "--pub", "release.pub", "provd-4.12.0.zip")
}

// A feed accepts the derived counter as its own. A version without a counter of its own needs --counter.
func TestPackDerivesCounter(t *testing.T) {
	t.Chdir(t.TempDir())
	command(t, CodeOK, "keygen", "--out", "release", "--no-password")
	save(t, "provd", crossCompiled("linux"))
	for _, v := range []string{"0.0.1", "v1.2.3", "1.2.3-rc.1", "1.2.3-beta2"} {
		command(t, CodeOK, "pack", "--version", v, "--key", "release.key", "--out", "a.zip", "provd")
		command(t, CodeOK, "publish", "a.zip", "--key", "release.key", "--new", "--to", t.TempDir())
	}
	for _, v := range []string{"dev", "1234", "1.2", "1.02.3", "2027-01-02", "1.2.3.4", "1.10000.0", "1.2.3-SNAPSHOT-abc1234",
		"1.2.3-4-gabc1234", "1.2.3-dirty", "1.2.3+dirty", "1.2.3+build7", "1.2.3-hotfix", "v0.0.0-20270102030405-abcdef123456"} {
		wantOutput(t, command(t, CodeUsage, "pack", "--version", v, "provd"), "--counter is required")
		command(t, CodeOK, "pack", "--version", v, "--counter", "7", "provd")
	}
}
