package archive_test

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/archivertest"
)

// server is the binary in the generated archives.
var server = fakeBinary()

// releaseZip returns a valid unsigned archive, modified by files: each replaces the entry of the same name, or is
// appended.
func releaseZip(files []archivertest.ZipFile, end archivertest.ZipEnd) []byte {
	good := []archivertest.ZipFile{
		{Name: "sha256sums", Content: sumsOf(map[string]string{"bin/linux/amd64/server": server})},
		{Name: "bin/linux/amd64/server", Content: server, Attributes: new(uint32(0o100755 << 16))},
	}
	var all []archivertest.ZipFile
	for _, g := range good {
		for _, f := range files {
			if f.Name == g.Name {
				g, f.Name = f, ""
			}
		}
		all = append(all, g)
	}
	for _, f := range files {
		if f.Name != good[0].Name && f.Name != good[1].Name {
			all = append(all, f)
		}
	}
	return archivertest.Zip(all, end)
}

const serverPath = "bin/linux/amd64/server"

// withFile has one further file, which sha256sums lists if it can.
func withFile(f archivertest.ZipFile) []byte {
	return releaseZip([]archivertest.ZipFile{{Name: "sha256sums", Content: sumsOf(map[string]string{serverPath: server, f.Name: f.Content})}, f}, archivertest.ZipEnd{})
}

// An archiveCase is an archive, and the reason for which it is refused. Without one, it is accepted.
type archiveCase struct {
	name   string
	b      []byte
	reason string
}

func checkCases(t *testing.T, cases []archiveCase) {
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			left, err := checkBytes(t, c.b, archive.Policy{MaxUnpacked: 2 << 20})
			wantReason(t, err, c.reason)
			if c.reason != "" && left != 1 {
				t.Errorf("%d blobs are in the store after the refusal, want the archive alone", left)
			}
		})
	}
}

func TestZipCases(t *testing.T) { checkCases(t, zipCases()) }

// zipCases returns usual, odd and hostile zip archives. Each name begins with the number of its class.
func zipCases() []archiveCase {
	mode := func(m uint32) *uint32 { return new(m << 16) }
	prog := func(f archivertest.ZipFile) []byte {
		f.Name, f.Content = serverPath, server
		return releaseZip([]archivertest.ZipFile{f}, archivertest.ZipEnd{})
	}
	two := func(a, b archivertest.ZipFile) []byte {
		return releaseZip([]archivertest.ZipFile{a, b}, archivertest.ZipEnd{})
	}
	ending := func(e archivertest.ZipEnd) []byte { return releaseZip(nil, e) }
	crc := crc32.ChecksumIEEE([]byte(server))
	size := uint32(len(server))
	good := ending(archivertest.ZipEnd{})
	many := func(n int) []archivertest.ZipFile {
		var files []archivertest.ZipFile
		for i := range n {
			files = append(files, archivertest.ZipFile{Name: fmt.Sprintf("f/%d", i)})
		}
		return files
	}
	return []archiveCase{
		{"00 good", good, ""},
		{"01 parent", withFile(archivertest.ZipFile{Name: "../x"}), archive.BadName},
		{"02 absolute", withFile(archivertest.ZipFile{Name: "/etc/x"}), archive.BadName},
		{"03 drive", withFile(archivertest.ZipFile{Name: `C:\x`}), archive.BadName},
		{"04 backslash", withFile(archivertest.ZipFile{Name: `a\..\..\x`}), archive.BadName},
		{"05 dots alone", withFile(archivertest.ZipFile{Name: ".."}), archive.BadName},
		{"06 empty name", withFile(archivertest.ZipFile{Name: ""}), archive.BadName},
		{"06 slash alone", withFile(archivertest.ZipFile{Name: "/"}), archive.BadName},
		{"07 NUL in name", withFile(archivertest.ZipFile{Name: "a\x00b"}), archive.BadName},
		{"08 newline in name", withFile(archivertest.ZipFile{Name: "a\nb"}), archive.BadName},
		{"09 not UTF-8", withFile(archivertest.ZipFile{Name: "a\xff"}), archive.BadName},
		{"10 trailing dot", withFile(archivertest.ZipFile{Name: "a./b"}), archive.BadName},
		{"10 trailing space", withFile(archivertest.ZipFile{Name: "a /b"}), archive.BadName},
		{"11 device", withFile(archivertest.ZipFile{Name: "NUL.txt"}), archive.BadName},
		{"11 device below", withFile(archivertest.ZipFile{Name: "a/com1"}), archive.BadName},
		{"12 stream", withFile(archivertest.ZipFile{Name: "x:stream"}), archive.BadName},
		{"13 parent inside", withFile(archivertest.ZipFile{Name: "a/../b"}), archive.BadName},
		{"14 dot slash", withFile(archivertest.ZipFile{Name: "./x"}), ""},
		{"14 dot slash twice", withFile(archivertest.ZipFile{Name: "././x"}), archive.BadName},
		{"14 with and without", two(archivertest.ZipFile{Name: "x"}, archivertest.ZipFile{Name: "./x"}), archive.DuplicateName},
		{"14 backslash and slash", two(archivertest.ZipFile{Name: "a/x"}, archivertest.ZipFile{Name: `a\x`, MadeBy: 20}), archive.DuplicateName},
		{"14 backslash of Unix", withFile(archivertest.ZipFile{Name: `a\x`}), archive.BadName},
		{"15 empty component", withFile(archivertest.ZipFile{Name: "a//b"}), archive.BadName},
		{"16 right to left", withFile(archivertest.ZipFile{Name: "a\u202eb"}), archive.BadName},
		{"17 UNC", withFile(archivertest.ZipFile{Name: `\\srv\share\x`}), archive.BadName},
		{"18 long name", releaseZip([]archivertest.ZipFile{{Name: strings.Repeat("a", 65000)}}, archivertest.ZipEnd{}), archive.BadName},
		{"18 name of 241", withFile(archivertest.ZipFile{Name: strings.Repeat("a", 241)}), archive.BadName},
		{"19 deep", withFile(archivertest.ZipFile{Name: strings.Repeat("a/", 8) + "a"}), archive.BadName},
		{"20 duplicate", two(archivertest.ZipFile{Name: "a", Content: "1"}, archivertest.ZipFile{Name: "a", Content: "2"}), archive.DuplicateName},
		{"21 case twin", withFile(archivertest.ZipFile{Name: "SHA256SUMS"}), archive.DuplicateName},
		{"22 NFC twin", withFile(archivertest.ZipFile{Name: "\u00e9"}), archive.BadName},
		{"23 file and directory", two(archivertest.ZipFile{Name: "a"}, archivertest.ZipFile{Name: "a/b"}), archive.DuplicateName},
		{"23 directory and file", two(archivertest.ZipFile{Name: "a/b"}, archivertest.ZipFile{Name: "A"}), archive.DuplicateName},
		{"24 a/ and a", two(archivertest.ZipFile{Name: "a/"}, archivertest.ZipFile{Name: "a"}), archive.DuplicateName},
		{"25 symlink", withFile(archivertest.ZipFile{Name: "l", Content: "/etc", Attributes: mode(0o120777)}), archive.SpecialFile},
		{"27 fifo", withFile(archivertest.ZipFile{Name: "l", Attributes: mode(0o010644)}), archive.SpecialFile},
		{"27 device", withFile(archivertest.ZipFile{Name: "l", Attributes: mode(0o020644)}), archive.SpecialFile},
		{"27 socket", withFile(archivertest.ZipFile{Name: "l", Attributes: mode(0o140644)}), archive.SpecialFile},
		{"28 setuid", prog(archivertest.ZipFile{Attributes: mode(0o104755)}), archive.SetuidRefused},
		{"28 setgid", prog(archivertest.ZipFile{Attributes: mode(0o102755)}), archive.SetuidRefused},
		{"28 sticky", prog(archivertest.ZipFile{Attributes: mode(0o101755)}), archive.SetuidRefused},
		{"28 setuid without type, from DOS", prog(archivertest.ZipFile{Attributes: mode(0o4755), MadeBy: 20}), archive.SetuidRefused},
		{"29 directory with data", withFile(archivertest.ZipFile{Name: "d/", Content: "x"}), archive.SpecialFile},
		{"29 directory of jar", releaseZip([]archivertest.ZipFile{{Name: "d/", Method: new(uint16(8)), Data: []byte{3, 0}}}, archivertest.ZipEnd{}), ""},
		{"29 directory with two other bytes", releaseZip([]archivertest.ZipFile{{Name: "d/", Method: new(uint16(8)), Data: []byte("xx")}}, archivertest.ZipEnd{}), ""},
		{"30 directory mode", withFile(archivertest.ZipFile{Name: "d", Attributes: mode(0o040755)}), archive.SpecialFile},
		{"30 DOS directory", withFile(archivertest.ZipFile{Name: "d", Attributes: new(uint32(0x10))}), ""},
		{"31 local name", prog(archivertest.ZipFile{LocalName: "bin/linux/amd64/sErver"}), ""},
		{"32 local method", prog(archivertest.ZipFile{LocalMethod: new(uint16(8))}), ""},
		{"32 local flags", prog(archivertest.ZipFile{LocalFlags: new(uint16(2))}), ""},
		{"33 local size", prog(archivertest.ZipFile{LocalSize: new(size + 1)}), ""},
		{"34 local CRC", prog(archivertest.ZipFile{LocalCRC: new(crc + 1)}), ""},
		{"35 wrong CRC", prog(archivertest.ZipFile{CRC: new(crc + 1)}), archive.Corrupt},
		{"36 no CRC", prog(archivertest.ZipFile{CRC: new(uint32(0))}), ""},
		{"37 size too small", prog(archivertest.ZipFile{Deflate: true, Size: new(size - 1)}), archive.Corrupt},
		{"38 size too large", prog(archivertest.ZipFile{Deflate: true, Size: new(size + 1)}), archive.Corrupt},
		{"39 stored with two sizes", prog(archivertest.ZipFile{Size: new(size - 1)}), archive.Corrupt},
		{"40 encrypted", prog(archivertest.ZipFile{Flags: 1}), archive.Encrypted},
		{"41 bzip2", prog(archivertest.ZipFile{Method: new(uint16(12))}), archive.Unsupported},
		{"41 zstd", prog(archivertest.ZipFile{Method: new(uint16(93))}), archive.Unsupported},
		{"41 AES", prog(archivertest.ZipFile{Method: new(uint16(99))}), archive.Unsupported},
		{"41 patch flag", prog(archivertest.ZipFile{Flags: 0x20}), ""},
		{"42 disk of entry", prog(archivertest.ZipFile{Disk: 7}), ""},
		{"42 disk of end", ending(archivertest.ZipEnd{Disk: 1}), ""},
		{"43 Unicode path", prog(archivertest.ZipFile{Extra: archivertest.ExtraField(0x7075, "\x01abcdx")}), ""},
		{"43 local Unicode path", prog(archivertest.ZipFile{LocalExtra: archivertest.ExtraField(0x7075, "\x01abcdx")}), ""},
		{"43 times and owner", prog(archivertest.ZipFile{Extra: archivertest.ExtraField(0x5455, "\x01abcd"), LocalExtra: archivertest.ExtraField(0x7875, "\x01")}), ""},
		{"44 entry comment", prog(archivertest.ZipFile{Comment: "\x1b[2J"}), ""},
		{"44 archive comment", ending(archivertest.ZipEnd{Comment: "\x1b[2J"}), ""},
		{"44 a commit as the comment", ending(archivertest.ZipEnd{Comment: strings.Repeat("0a", 20)}), ""},
		{"44 as long as a commit", ending(archivertest.ZipEnd{Comment: strings.Repeat("PK", 20)}), ""},
		{"43 extra of jar with data", prog(archivertest.ZipFile{Extra: archivertest.ExtraField(0xcafe, "x")}), ""},
		{"45 extra cut off", prog(archivertest.ZipFile{Extra: archivertest.ExtraField(0x5455, "abcd")[:6]}), ""},
		{"45 extra of three bytes", prog(archivertest.ZipFile{Extra: []byte{0x55, 0x54, 0}}), ""},
		{"46 corrupt deflate", prog(archivertest.ZipFile{Method: new(uint16(8)), Data: []byte("\xff\xff\xff\xff\xff\xff")}), archive.Corrupt},
		{"47 bytes behind deflate", prog(archivertest.ZipFile{Method: new(uint16(8)), Data: append(archivertest.Deflated(server), "hidden"...)}), archive.Corrupt},
		{"48 offset beyond end", prog(archivertest.ZipFile{Offset: new(uint32(1 << 20))}), archive.Malformed},
		{"49 offset into data", prog(archivertest.ZipFile{Offset: new(uint32(3))}), archive.Malformed},
		{"50 zip64 marks", prog(archivertest.ZipFile{Offset: new(uint32(0xffffffff))}), archive.Malformed},
		{"51 packed past end", prog(archivertest.ZipFile{Deflate: true, Packed: new(uint32(1 << 20))}), archive.Overlap},
		{"52 zip64 extra", prog(archivertest.ZipFile{Extra: archivertest.ExtraField(1, "abc")}), ""},
		{"53 zip64 size", prog(archivertest.ZipFile{Size: new(uint32(0xffffffff)), Extra: archivertest.ExtraField(1, "\x00\x00\x00\x00\x00\x00\x00\x40")}), archive.TooLarge},
		{"53 zip64 end record", withZip64End(good, 2), ""},
		{"53 zip64 with 257 entries", withZip64End(good, 257), archive.TooManyFiles},
		{"53 version 45", prog(archivertest.ZipFile{Need: 45}), ""},
		{"54 descriptor", prog(archivertest.ZipFile{Flags: 8}), ""},
		{"54 descriptor, size known", prog(archivertest.ZipFile{Flags: 8, LocalSize: new(size)}), ""},
		{"54 descriptor, another size", prog(archivertest.ZipFile{Flags: 8, LocalSize: new(size + 1)}), ""},
		{"54 descriptor, deflated", prog(archivertest.ZipFile{Flags: 8, Deflate: true}), ""},
		{"55 descriptor CRC", prog(archivertest.ZipFile{Flags: 8, Descriptor: archivertest.Descriptor(crc+1, size, size)}), archive.Corrupt},
		{"56 no descriptor", prog(archivertest.ZipFile{Flags: 8, Descriptor: []byte{}}), archive.Corrupt},
		{"57 descriptor size", prog(archivertest.ZipFile{Flags: 8, Descriptor: archivertest.Descriptor(crc, size, size+1)}), ""},
		{"58 full overlap", two(archivertest.ZipFile{Name: "a"}, archivertest.ZipFile{Name: "b", NoLocal: true, Offset: new(uint32(0))}), archive.FileNotListed},
		{"59 listed twice", releaseZip([]archivertest.ZipFile{{Name: "a"}, {Name: "a", NoLocal: true}}, archivertest.ZipEnd{}), archive.DuplicateName},
		{"60 overlap kernel", overlapKernel(), archive.Overlap},
		{"61 quoted overlap", quotedOverlap(20, 64<<10), archive.Overlap},
		{"62 bomb", withFile(archivertest.ZipFile{Name: "z", Content: strings.Repeat("\x00", 3<<20), Deflate: true}), archive.TooLarge},
		{"62 impossible ratio", withFile(archivertest.ZipFile{Name: "z", Deflate: true, Size: new(uint32(1 << 20)), Content: "z"}), archive.Corrupt},
		{"63 hidden entry", releaseZip([]archivertest.ZipFile{{Name: "h", NoCentral: true, Content: "x"}, {Name: "z"}}, archivertest.ZipEnd{}), archive.FileNotListed},
		{"63 hidden entry last", releaseZip([]archivertest.ZipFile{{Name: "h", NoCentral: true, Content: "x"}}, archivertest.ZipEnd{}), ""},
		{"64 gap", ending(archivertest.ZipEnd{Gap: []byte("junk")}), ""},
		{"64 gap behind the directory", ending(archivertest.ZipEnd{AfterDir: []byte("junk")}), ""},
		{"65 shell prefix", ending(archivertest.ZipEnd{Prefix: []byte("#!/bin/sh\n")}), archive.NotAnArchive},
		{"65 prefix of an entry", ending(archivertest.ZipEnd{Prefix: good[:60]}), ""},
		{"66 trailing junk", ending(archivertest.ZipEnd{Trailer: []byte("junk")}), ""},
		{"67 two archives", ending(archivertest.ZipEnd{Prefix: good}), ""},
		{"68 archive in comment", ending(archivertest.ZipEnd{Comment: string(good)}), ""},
		{"69 count lower", ending(archivertest.ZipEnd{Count: new(uint16(1))}), archive.Truncated},
		{"69 count higher", ending(archivertest.ZipEnd{Count: new(uint16(3))}), archive.Truncated},
		{"69 two counts", ending(archivertest.ZipEnd{CountOnDisk: new(uint16(1))}), ""},
		{"70 65537 entries, said to be one", archivertest.Zip(many(65537), archivertest.ZipEnd{Count: new(uint16(1))}), archive.TooManyFiles},
		{"71 257 entries", releaseZip(many(255), archivertest.ZipEnd{}), archive.TooManyFiles},
		{"71 256 entries", releaseZip(many(254), archivertest.ZipEnd{}), archive.FileNotListed},
		{"72 comment length", ending(archivertest.ZipEnd{CommentLen: new(uint16(9))}), archive.Truncated},
		{"73 directory offset", ending(archivertest.ZipEnd{DirOffset: new(uint32(1 << 30))}), archive.Malformed},
		{"73 directory size", ending(archivertest.ZipEnd{DirSize: new(uint32(10))}), ""},
		{"74 empty file", nil, archive.NotAnArchive},
		{"74 empty archive", archivertest.Zip(nil, archivertest.ZipEnd{}), archive.NoSums},
		{"74 truncated tail", good[:len(good)-5], archive.Truncated},
		{"74 head cut off", good[5:], archive.NotAnArchive},
		{"76 nested archive", withFile(archivertest.ZipFile{Name: "inner.zip", Content: string(good)}), ""},
		{"77 no sha256sums", archivertest.Zip([]archivertest.ZipFile{{Name: serverPath, Content: server}}, archivertest.ZipEnd{}), archive.NoSums},
		{"77 sha256sums below", archivertest.Zip([]archivertest.ZipFile{{Name: "x/sha256sums"}, {Name: serverPath, Content: server}}, archivertest.ZipEnd{}), archive.NoSums},
		{"78 not listed", releaseZip([]archivertest.ZipFile{{Name: "x"}}, archivertest.ZipEnd{}), archive.FileNotListed},
		{"78 not there", releaseZip([]archivertest.ZipFile{{Name: "sha256sums", Content: sumsOf(map[string]string{serverPath: server, "x": ""})}}, archivertest.ZipEnd{}), archive.FileMissing},
		{"78 other content", releaseZip([]archivertest.ZipFile{{Name: "sha256sums", Content: sumsOf(map[string]string{serverPath: "other"})}}, archivertest.ZipEnd{}), archive.DigestMismatch},
		{"79 sums too large", releaseZip([]archivertest.ZipFile{{Name: "sha256sums", Content: strings.Repeat("a", 64<<10+1)}}, archivertest.ZipEnd{}), archive.TooLarge},
	}
}

// withZip64End replaces the end record of the archive b with those of zip64, which declare so many entries.
func withZip64End(b []byte, entries uint64) []byte {
	le := binary.LittleEndian
	const endLen = 22
	body, end := b[:len(b)-endLen], b[len(b)-endLen:]

	out := append(bytes.Clone(body), "PK\x06\x06"...)
	out = le.AppendUint64(out, 44)                          // the length of the rest
	out = append(out, 45, 3, 45, 0, 0, 0, 0, 0, 0, 0, 0, 0) // versions and disks
	out = le.AppendUint64(le.AppendUint64(out, entries), entries)
	out = le.AppendUint64(out, uint64(le.Uint32(end[12:]))) // the size of the directory
	out = le.AppendUint64(out, uint64(le.Uint32(end[16:]))) // its offset

	out = append(out, "PK\x06\x07\x00\x00\x00\x00"...)
	out = le.AppendUint32(le.AppendUint64(out, uint64(len(body))), 1)
	return append(out, "PK\x05\x06\x00\x00\x00\x00"+strings.Repeat("\xff", 12)+"\x00\x00"...)
}

// overlapKernel has fifty directory entries that share their data.
func overlapKernel() []byte {
	kernel := archivertest.ZipFile{Name: "k", Content: strings.Repeat("\x00", 10<<10)}
	files := []archivertest.ZipFile{kernel}
	for i := range 50 {
		f := kernel
		f.Name, f.NoLocal, f.Offset = fmt.Sprintf("k%d", i), true, new(uint32(0))
		files = append(files, f)
	}
	return archivertest.Zip(files, archivertest.ZipEnd{})
}

// quotedOverlap builds entries whose data is a stored block quoting the next
// entry's header, and then the next one's data, down to one kernel; the headers
// of each agree with each other (Fifield, A better zip bomb, WOOT 2019).
func quotedOverlap(n int, kernel int) []byte {
	le := binary.LittleEndian
	content := bytes.Repeat([]byte{0}, kernel)
	data := archivertest.Deflated(string(content))
	var files []archivertest.ZipFile
	var body []byte // from the header of the last made layer to the end of the data
	var offsets []int
	for i := n - 1; i >= 0; i-- {
		if i < n-1 { // quote what is there so far up to its data
			head := body[:30+len(files[0].Name)]
			content = append(bytes.Clone(head), content...)
			block := []byte{0}
			block = le.AppendUint16(block, uint16(len(head)))
			block = le.AppendUint16(block, ^uint16(len(head)))
			data = append(append(block, head...), data...)
		}
		f := archivertest.ZipFile{Name: fmt.Sprintf("%02d", i), Method: new(uint16(8)), Data: data, Content: string(content)}
		one := archivertest.Zip([]archivertest.ZipFile{f}, archivertest.ZipEnd{})
		body = one[:30+len(f.Name)+len(data)]
		files = append([]archivertest.ZipFile{f}, files...)
	}
	total := len(body)
	for _, f := range files {
		offsets = append(offsets, total-30-len(f.Name)-len(f.Data))
	}
	for i := range files {
		if i > 0 {
			files[i].NoLocal = true
		}
		files[i].Offset = new(uint32(offsets[i]))
	}
	return archivertest.Zip(files, archivertest.ZipEnd{})
}
