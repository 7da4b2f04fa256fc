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
		return "" // the format of this system's executables is unknown
	}
	if p.OS != "windows" && bytes.HasPrefix(b, []byte("#!")) {
		return "" // a script has no architecture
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
	const class32, class64 = 1, 2
	const little, big = 1, 2
	const executable, positionIndependent = 2, 3
	if len(b) < 20 || string(b[:4]) != "\x7fELF" {
		return false, false
	}

	class := b[4]
	endian := b[5]
	var order binary.ByteOrder = binary.LittleEndian
	if endian == big {
		order = binary.BigEndian
	}
	fileType := order.Uint16(b[16:])
	machine := order.Uint16(b[18:])
	if fileType != executable && fileType != positionIndependent {
		return false, false
	}

	targets := []struct {
		arch          string
		class, endian byte
		machine       uint16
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
	}
	for _, want := range targets {
		if want.arch == arch {
			return true, class == want.class && endian == want.endian && machine == want.machine
		}
	}
	return true, true // an unknown architecture cannot be checked
}

// inspectMachO reports whether b starts a Mach-O or universal executable, and whether that supports arch
// (mach-o/loader.h, mach-o/fat.h).
func inspectMachO(b []byte, arch string) (isExecutable, archMatches bool) {
	if len(b) < 16 {
		return false, false
	}
	const magic32, magic64, executable = 0xfeedface, 0xfeedfacf, 2
	le := binary.LittleEndian
	if magic := le.Uint32(b); magic == magic64 || magic == magic32 { // a plain file, for one CPU type
		cpu := le.Uint32(b[4:])
		fileType := le.Uint32(b[12:])
		return fileType == executable, machOSupports([]uint32{cpu}, arch)
	}

	cpus := universalCPUTypes(b)
	if len(cpus) == 0 {
		return false, false
	}
	return true, machOSupports(cpus, arch)
}

// machOSupports reports whether one of the Mach-O CPU types in cpus is that of arch. An unknown architecture cannot be
// checked, and counts as supported.
func machOSupports(cpus []uint32, arch string) bool {
	cpuTypes := map[string]uint32{"amd64": 0x01000007, "arm64": 0x0100000c, "386": 7, "arm": 12}
	wantCPU, archKnown := cpuTypes[arch]
	return !archKnown || slices.Contains(cpus, wantCPU)
}

// universalCPUTypes returns the CPU types of the universal Mach-O file that b starts, or nil if b starts none. b has at
// least 8 bytes.
func universalCPUTypes(b []byte) []uint32 {
	const magicUniversal, headerLen, recordLen = 0xcafebabe, 8, 20
	be := binary.BigEndian
	if be.Uint32(b) != magicUniversal {
		return nil
	}
	count := int(be.Uint32(b[4:]))
	if count == 0 || count > 30 || len(b) < headerLen+recordLen*count {
		return nil // a large count indicates a Java class file, which has the same magic
	}

	var cpus []uint32
	for i := range count {
		cpus = append(cpus, be.Uint32(b[headerLen+recordLen*i:]))
	}
	return cpus
}

// inspectPE reports whether b starts a Windows executable, and whether that was built for arch (Microsoft PE format).
func inspectPE(b []byte, arch string) (isExecutable, archMatches bool) {
	const executable, library = 0x0002, 0x2000

	// The file starts with a DOS header of 0x40 bytes.
	if len(b) < 0x40 || string(b[:2]) != "MZ" {
		return false, false
	}

	// The DOS header ends with the offset of the PE header, which has 24 bytes.
	le := binary.LittleEndian
	offset := int64(le.Uint32(b[0x3c:]))
	if offset+24 > int64(len(b)) || string(b[offset:offset+4]) != "PE\x00\x00" {
		return false, false
	}
	machine := le.Uint16(b[offset+4:])
	flags := le.Uint16(b[offset+22:])
	if flags&executable == 0 || flags&library != 0 {
		return false, false
	}

	machines := map[string]uint16{"386": 0x14c, "amd64": 0x8664, "arm": 0x1c4, "arm64": 0xaa64}
	want, known := machines[arch]
	return true, !known || machine == want // an unknown architecture cannot be checked, so it passes
}
