package archivertest

import (
	"archive/tar"
	"encoding/binary"
	"path"
	"slices"
	"strings"
	"testing"
)

// A File is an input file for one of the [Tools].
type File struct{ Name, Content string }

// directories returns all parent directories of files, outermost first, each with a trailing slash.
func directories(files []File) []string {
	var all []string
	for _, f := range files {
		for dir := path.Dir(f.Name); dir != "."; dir = path.Dir(dir) {
			all = append(all, dir+"/")
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// Tools maps the name of an archiver that Debian does not package to a function that reproduces its output.
var Tools = map[string]func(t testing.TB, files []File) []byte{
	"macOS Finder": func(_ testing.TB, files []File) []byte {
		times := ExtraField(0x5855, "\x01\x02\x03\x04\x05\x06\x07\x08")
		owned := ExtraField(0x5855, "\x01\x02\x03\x04\x05\x06\x07\x08\xf5\x01\x14\x00")
		var all []ZipFile
		for _, dir := range directories(files) {
			all = append(all, ZipFile{Name: dir, Need: 10, MadeBy: 3<<8 | 21, Extra: times, LocalExtra: owned})
		}
		for _, f := range files {
			all = append(all, ZipFile{Name: f.Name, Content: f.Content, Deflate: true, Flags: 8, MadeBy: 3<<8 | 21,
				Extra: times, LocalExtra: owned})
			if strings.HasPrefix(path.Base(f.Name), ".") {
				continue
			}
			all = append(all, ZipFile{Name: "__MACOSX/" + path.Join(path.Dir(f.Name), "._"+path.Base(f.Name)),
				Content: appleDouble,
				Deflate: true, Flags: 8, MadeBy: 3<<8 | 21, Extra: times, LocalExtra: owned})
		}
		return Zip(all, ZipEnd{})
	},
	"Windows Explorer": func(_ testing.TB, files []File) []byte {
		var all []ZipFile
		for _, f := range files {
			all = append(all, ZipFile{Name: f.Name, Content: f.Content, Deflate: true, MadeBy: 20,
				Attributes: new(uint32(0x20))})
		}
		return Zip(all, ZipEnd{})
	},
	"Windows PowerShell 5.1": func(_ testing.TB, files []File) []byte {
		var all []ZipFile
		for _, f := range files {
			all = append(all, ZipFile{Name: strings.ReplaceAll(f.Name, "/", `\`), Content: f.Content, Deflate: true,
				MadeBy: 20, Attributes: new(uint32(0))})
		}
		return Zip(all, ZipEnd{})
	},
	"PowerShell 7": func(_ testing.TB, files []File) []byte {
		var all []ZipFile
		for _, f := range files {
			all = append(all, ZipFile{Name: f.Name, Content: f.Content, Deflate: true, MadeBy: 20, Flags: 0x800,
				Attributes: new(uint32(0))})
		}
		return Zip(all, ZipEnd{})
	},
	"jar": func(_ testing.TB, files []File) []byte {
		nothing := Deflated("")[:0]
		nothing = append(nothing, 3, 0)
		all := []ZipFile{
			{Name: "META-INF/", Method: new(uint16(8)), Data: nothing, Flags: 0x808, MadeBy: 20,
				Attributes: new(uint32(0)),
				Extra:      ExtraField(0xcafe, ""), LocalExtra: ExtraField(0xcafe, "")},
			{Name: "META-INF/MANIFEST.MF", Content: "Manifest-Version: 1.0\r\nCreated-By: 17.0.18 (Debian)\r\n\r\n",
				Deflate: true,
				Flags:   0x808, MadeBy: 20, Attributes: new(uint32(0))},
		}
		for _, dir := range directories(files) {
			all = append(all, ZipFile{Name: dir, Need: 10, Flags: 0x800, MadeBy: 10, Attributes: new(uint32(0))})
		}
		for _, f := range files {
			all = append(all, ZipFile{Name: f.Name, Content: f.Content, Deflate: true, Flags: 0x808, MadeBy: 20,
				Attributes: new(uint32(0))})
		}
		return Zip(all, ZipEnd{})
	},
	"macOS tar": func(t testing.TB, files []File) []byte {
		keeps := map[string]string{"LIBARCHIVE.xattr.com.apple.provenance": "AQAA",
			"SCHILY.xattr.com.apple.provenance": "\x01\x00\x00\n=", "LIBARCHIVE.creationtime": "1"}
		header := func(name string, kind byte, mode int64) tar.Header {
			return tar.Header{Name: name, Typeflag: kind, Mode: mode, Uid: 501, Gid: 20, Uname: "kim", Gname: "staff",
				Format: tar.FormatPAX, PAXRecords: keeps}
		}
		all := []TarEntry{{header("./._.", tar.TypeReg, 0o644), appleDouble}, {header("./", tar.TypeDir, 0o755), ""}}
		for _, dir := range directories(files) {
			all = append(all, TarEntry{header("./"+path.Join(path.Dir(path.Clean(dir)), "._"+path.Base(dir)),
				tar.TypeReg, 0o644), appleDouble},
				TarEntry{header("./"+dir, tar.TypeDir, 0o755), ""})
		}
		for _, f := range files {
			all = append(all, TarEntry{header("./"+path.Join(path.Dir(f.Name), "._"+path.Base(f.Name)), tar.TypeReg,
				0o644), appleDouble},
				TarEntry{header("./"+f.Name, tar.TypeReg, 0o755), f.Content})
		}
		return Gzip(Tar(t, all...))
	},
}

// appleDouble is an empty AppleDouble file, in which macOS stores the metadata of another file.
var appleDouble = string(binary.BigEndian.AppendUint32(nil, 0x00051607)) +
	"\x00\x02\x00\x00Mac OS X        \x00\x00"
