package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"slices"
)

// machineBytes is how much of a binary is inspected. Every linker puts the platform headers within this range.
const machineBytes = 4 << 10

// CheckProgram checks that the binary in r was built for platform p, by reading its header. If not, it returns an
// [*Error] with the reason [WrongMachine]. name is the file's name in the archive, for that error. [Check] calls it for
// the server binary of each required platform.
func CheckProgram(r io.Reader, name string, p Platform) error {
	b, err := io.ReadAll(io.LimitReader(r, machineBytes))
	if err != nil {
		return err
	}
	if what := platformMismatch(b, p); what != "" {
		return refuse(WrongMachine, name, what+", which does not run on "+p.String())
	}
	return nil
}

// checkStoredBinary applies CheckProgram to the stored file f. This guards against packing mistakes; signatures guard
// against attacks.
//
// On Unix, any script is accepted. The checks for an unknown operating system or architecture are skipped.
func checkStoredBinary(ctx context.Context, s Opener, p Platform, f File) error {
	r, _, err := s.Open(ctx, f.Digest)
	if err != nil {
		return err
	}
	defer r.Close()
	return CheckProgram(r, f.Name, p)
}

// platformMismatch returns "" if b is the start of an executable for p. Otherwise it describes what b is instead.
func platformMismatch(b []byte, p Platform) string {
	if len(b) == 0 {
		return "is empty"
	}
	var inspect func(b []byte, arch string) (isExecutable, archMatches bool)
	switch p.OS {
	case "linux", "android", "freebsd", "netbsd", "openbsd", "dragonfly", "solaris", "illumos":
		inspect = inspectELF
	case "darwin", "ios":
		inspect = inspectMachO
	case "windows":
		inspect = inspectPE
	default:
		return ""
	}
	if p.OS != "windows" && bytes.HasPrefix(b, []byte("#!")) {
		return ""
	}
	isExecutable, archMatches := inspect(b, p.Arch)
	switch {
	case !isExecutable:
		return "is " + sniff(b)
	case !archMatches:
		return "is built for another machine"
	}
	return ""
}

// inspectELF reports whether b starts an ELF executable, and whether that was built for arch (System V ABI, chapter 4).
func inspectELF(b []byte, arch string) (isExecutable, archMatches bool) {
	const class32, class64, little, big = 1, 2, 1, 2
	if len(b) < 20 || string(b[:4]) != "\x7fELF" {
		return false, false
	}
	class := b[4]
	data := b[5]
	var order binary.ByteOrder = binary.LittleEndian
	if data == big {
		order = binary.BigEndian
	}
	if kind := order.Uint16(b[16:]); kind != 2 && kind != 3 { // executable, position independent
		return false, false
	}
	for _, m := range []struct {
		arch        string
		class, data byte
		machine     uint16
	}{
		{"386", class32, little, 3},
		{"amd64", class64, little, 62},
		{"arm", class32, little, 40},
		{"arm64", class64, little, 183},
		{"loong64", class64, little, 258},
		{"mips", class32, big, 8},
		{"mipsle", class32, little, 8},
		{"mips64", class64, big, 8},
		{"mips64le", class64, little, 8},
		{"ppc64", class64, big, 21},
		{"ppc64le", class64, little, 21},
		{"riscv64", class64, little, 243},
		{"s390x", class64, big, 22},
	} {
		if m.arch == arch {
			return true, class == m.class && data == m.data && order.Uint16(b[18:]) == m.machine
		}
	}
	return true, true
}

// inspectMachO reports whether b starts a Mach-O or universal executable, and whether that supports arch
// (mach-o/loader.h, mach-o/fat.h).
func inspectMachO(b []byte, arch string) (isExecutable, archMatches bool) {
	const executable = 2
	want, known := map[string]uint32{"amd64": 0x01000007, "arm64": 0x0100000c, "386": 7, "arm": 12}[arch]
	le := binary.LittleEndian
	be := binary.BigEndian
	switch {
	case len(b) < 16:
		return false, false
	case le.Uint32(b) == 0xfeedfacf || le.Uint32(b) == 0xfeedface:
		return le.Uint32(b[12:]) == executable, !known || le.Uint32(b[4:]) == want
	case be.Uint32(b) == 0xcafebabe: // Java class files share this magic, but have a larger number next
		n := int(be.Uint32(b[4:]))
		if n == 0 || n > 30 || len(b) < 8+20*n {
			return false, false
		}
		var types []uint32
		for i := range n {
			types = append(types, be.Uint32(b[8+20*i:]))
		}
		return true, !known || slices.Contains(types, want)
	}
	return false, false
}

// inspectPE reports whether b starts a Windows executable, and whether that was built for arch (Microsoft PE format).
func inspectPE(b []byte, arch string) (isExecutable, archMatches bool) {
	const executable, library = 0x0002, 0x2000
	if len(b) < 0x40 || string(b[:2]) != "MZ" {
		return false, false
	}
	le := binary.LittleEndian
	at := int64(le.Uint32(b[0x3c:]))
	if at+24 > int64(len(b)) || string(b[at:at+4]) != "PE\x00\x00" {
		return false, false
	}
	flags := le.Uint16(b[at+22:])
	if flags&executable == 0 || flags&library != 0 {
		return false, false
	}
	want, known := map[string]uint16{"386": 0x14c, "amd64": 0x8664, "arm": 0x1c4, "arm64": 0xaa64}[arch]
	return true, !known || le.Uint16(b[at+4:]) == want
}
