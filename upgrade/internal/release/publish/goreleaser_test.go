package publish

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// fatBinary returns the header of a universal binary for these Mach-O CPU types.
func fatBinary(cpus ...uint32) []byte {
	b := binary.BigEndian.AppendUint32([]byte("\xca\xfe\xba\xbe"), uint32(len(cpus)))
	for _, cpu := range cpus {
		b = append(binary.BigEndian.AppendUint32(b, cpu), make([]byte, 16)...)
	}
	return b
}

func TestReadDist(t *testing.T) {
	type entry = map[string]any
	// target is "GOOS GOARCH [LEVEL]".
	artifact := func(kind, name, path, target string, extra entry) entry {
		w := append(strings.Fields(target), "")
		return entry{"type": kind, "name": name, "path": "dist/" + path, "goos": w[0], "goarch": w[1], "go" + w[1]: w[2],
			"extra": extra}
	}
	built := func(name, path, target string) entry { return artifact("Binary", name, path, target, nil) }
	packed := func(target string, names ...string) entry {
		return artifact("Archive", "a.zip", "a.zip", target, entry{"Binaries": names, "Format": "zip"})
	}
	const linux = "linux amd64 v1"
	for name, c := range map[string]struct {
		artifacts []entry
		want      string // NAME=FILE of what is packed, and -FILE of what is left out
	}{
		"no archives": {[]entry{built("kvd", "a", linux), built("tool", "b", linux)},
			"linux/amd64/kvd=a linux/amd64/tool=b"},
		"a private build": {[]entry{built("kvd", "a", linux), built("ctl", "b", linux), built("tool", "c", linux),
			packed(linux, "kvd", "ctl")}, "-c linux/amd64/ctl=b linux/amd64/kvd=a"},
		"a private target": {[]entry{built("kvd", "a", linux), built("kvd", "b", "linux amd64 v3"),
			built("kvd", "c", "linux s390x"), packed(linux, "kvd")}, "-b -c linux/amd64/kvd=a"},
		"the format binary": {[]entry{built("kvd", "a", linux), built("kvd", "b", linux),
			artifact("Binary", "kvd_linux", "b", linux, entry{"Binary": "kvd", "Format": "binary"})},
			"-a linux/amd64/kvd=b"},
		"a server in images only": {[]entry{built("kvd", "a", linux), built("ctl", "b", linux), packed(linux, "ctl")},
			"linux/amd64/ctl=b linux/amd64/kvd=a"},
		"universal, replacing": {[]entry{built("kvd", "fat", "darwin all"), packed("darwin all", "kvd")},
			"darwin/amd64/kvd=fat darwin/arm64/kvd=fat"},
		"universal, of one build": {[]entry{built("kvd", "slim", "darwin all")}, "darwin/arm64/kvd=slim"},
		"universal, in addition": {[]entry{built("kvd", "fat", "darwin all"), built("kvd", "a", "darwin amd64 v1"),
			built("kvd", "b", "darwin arm64 v8.0")}, "-fat darwin/amd64/kvd=a darwin/arm64/kvd=b"},
		"mips": {[]entry{built("kvd", "a", "linux mips hardfloat"), built("kvd", "b", "linux mips softfloat")},
			"linux/mips/hardfloat/kvd=a linux/mips/kvd=b"},
		"386": {[]entry{built("kvd", "a", "linux 386 sse2"), built("kvd", "b", "linux 386 softfloat")},
			"linux/386/kvd=b linux/386/sse2/kvd=a"},
		"arm": {[]entry{built("kvd", "a", "linux arm 7"), built("kvd", "b", "linux arm 6"),
			built("kvd", "c", "linux arm 6,softfloat")}, "linux/arm/kvd=c linux/arm/v6/kvd=b linux/arm/v7/kvd=a"},
		"ppc64": {[]entry{built("kvd", "a", "linux ppc64 power10"), built("kvd", "b", "linux ppc64 power9")},
			"linux/ppc64/kvd=b linux/ppc64/power10/kvd=a"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			list, err := json.Marshal(c.artifacts)
			for name, data := range map[string][]byte{artifactsName: list, "a": nil, "b": nil, "c": nil,
				"fat": fatBinary(0x01000007, 0x0100000c), "slim": fatBinary(0x0100000c)} {
				err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), data, 0o644))
			}
			d, unread := ReadDist(dir, "kvd")
			if err = errors.Join(err, unread); err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, f := range d.Files {
				got = append(got, strings.TrimPrefix(f.Name, "bin/")+"="+filepath.Base(f.Path))
			}
			for _, l := range d.LeftOut {
				got = append(got, "-"+filepath.Base(l.Name))
			}
			if slices.Sort(got); strings.Join(got, " ") != c.want {
				t.Errorf("%v, want %s", got, c.want)
			}
		})
	}
}
