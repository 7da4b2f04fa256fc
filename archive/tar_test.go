package archive_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/archivertest"
)

// releaseTar is a good release with further entries that are listed if regular.
func releaseTar(t testing.TB, more ...archivertest.TarEntry) []byte {
	files := map[string]string{serverPath: server}
	for _, e := range more {
		if e.Typeflag == 0 {
			files[strings.TrimPrefix(e.Name, "./")] = e.Content
		}
	}
	all := []archivertest.TarEntry{
		{Header: tar.Header{Name: "sha256sums"}, Content: sumsOf(files)},
		{Header: tar.Header{Name: serverPath}, Content: server},
	}
	return archivertest.Tar(t, append(all, more...)...)
}

// patched changes the header block of the entry name, and fixes its checksum.
func patched(b []byte, name string, change func(h []byte)) []byte {
	b = bytes.Clone(b)
	for at := 0; at+512 <= len(b); at += 512 {
		h := b[at : at+512]
		if !bytes.HasPrefix(h, append([]byte(name), 0)) {
			continue
		}
		change(h)
		sum := 8 * int(' ')
		for i, c := range h {
			if i < 148 || i >= 156 {
				sum += int(c)
			}
		}
		copy(h[148:156], fmt.Sprintf("%06o\x00 ", sum))
		return b
	}
	panic("no header " + name)
}

func TestTarCases(t *testing.T) { checkCases(t, tarCases(t)) }

// tarCases returns usual, odd and hostile tar archives.
func tarCases(t *testing.T) []archiveCase {
	good := releaseTar(t)
	file := func(h tar.Header) []byte {
		return archivertest.Gzip(releaseTar(t, archivertest.TarEntry{Header: h, Content: ""}))
	}
	named := func(name string) []byte { return file(tar.Header{Name: name}) }
	patch := func(change func(h []byte)) []byte { return archivertest.Gzip(patched(good, serverPath, change)) }
	long := "assets/" + strings.Repeat("l", 120) + "/" + strings.Repeat("m", 100)
	end := len(good) - 1024
	global := archivertest.TarEntry{Header: tar.Header{Typeflag: tar.TypeXGlobalHeader}}
	globals := slices.Repeat([]archivertest.TarEntry{global}, 257)
	longComment := map[string]string{"comment": strings.Repeat("x", 200<<10)}
	badSum := bytes.Clone(good)
	badSum[0] ^= 1
	return []archiveCase{
		{"good", archivertest.Gzip(good), ""},
		{"GNU format", archivertest.Gzip(archivertest.Tar(t,
			archivertest.TarEntry{Header: tar.Header{Name: "./", Typeflag: tar.TypeDir, Format: tar.FormatGNU}, Content: ""},
			archivertest.TarEntry{Header: tar.Header{Name: "./sha256sums", Format: tar.FormatGNU}, Content: sumsOf(map[string]string{serverPath: server, long: "x"})},
			archivertest.TarEntry{Header: tar.Header{Name: "./" + long, Format: tar.FormatGNU}, Content: "x"},
			archivertest.TarEntry{Header: tar.Header{Name: "./" + serverPath, Format: tar.FormatGNU}, Content: server})), ""},
		{"pax path", archivertest.Gzip(releaseTar(t, archivertest.TarEntry{Header: tar.Header{Name: long, Format: tar.FormatPAX}, Content: "x"})), ""},
		{"directories", archivertest.Gzip(releaseTar(t, archivertest.TarEntry{Header: tar.Header{Name: "assets/", Typeflag: tar.TypeDir}, Content: ""})), ""},
		{"record padding", archivertest.Gzip(append(bytes.Clone(good), make([]byte, 9216)...)), ""},
		{"parent", named("../x"), archive.BadName},
		{"dot slash twice", named("././x"), archive.BadName},
		{"absolute", named("/x"), archive.BadName},
		{"newline", named("a\nb"), archive.BadName},
		{"duplicate", archivertest.Gzip(releaseTar(t, archivertest.TarEntry{Header: tar.Header{Name: "a"}}, archivertest.TarEntry{Header: tar.Header{Name: "./a"}})), archive.DuplicateName},
		{"case twin", named("SHA256SUMS"), archive.DuplicateName},
		{"file and directory", archivertest.Gzip(releaseTar(t, archivertest.TarEntry{Header: tar.Header{Name: "a"}}, archivertest.TarEntry{Header: tar.Header{Name: "a/b"}})), archive.DuplicateName},
		{"symlink", file(tar.Header{Name: "l", Typeflag: tar.TypeSymlink, Linkname: "/etc"}), archive.SpecialFile},
		{"hard link", file(tar.Header{Name: "l", Typeflag: tar.TypeLink, Linkname: serverPath}), archive.SpecialFile},
		{"device", file(tar.Header{Name: "l", Typeflag: tar.TypeChar}), archive.SpecialFile},
		{"fifo", file(tar.Header{Name: "l", Typeflag: tar.TypeFifo}), archive.SpecialFile},
		{"contiguous", file(tar.Header{Name: "l", Typeflag: tar.TypeCont}), archive.SpecialFile},
		{"sparse", file(tar.Header{Name: "l", Typeflag: tar.TypeGNUSparse}), archive.Malformed},
		{"volume", patch(func(h []byte) { h[156] = 'V' }), archive.Unsupported},
		{"global header", archivertest.Gzip(releaseTar(t, archivertest.TarEntry{Header: tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{"comment": "x"}}})), ""},
		{"global path", archivertest.Gzip(releaseTar(t, archivertest.TarEntry{Header: tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{"path": "x"}}})), ""},
		{"attributes", file(tar.Header{Name: "a", PAXRecords: map[string]string{"SCHILY.xattr.security.capability": "x"}, Format: tar.FormatPAX}), ""},
		{"large pax header", file(tar.Header{Name: "a", PAXRecords: longComment}), archive.Malformed},
		{"long name", file(tar.Header{Name: strings.Repeat("x", 100<<10), Typeflag: tar.TypeDir}), archive.BadName},
		{"257 global headers", archivertest.Gzip(releaseTar(t, globals...)), archive.TooManyFiles},
		{"setgid root", file(tar.Header{Name: "./", Typeflag: tar.TypeDir, Mode: 0o2755}), ""},
		{"setuid", file(tar.Header{Name: "a", Mode: 0o4755}), archive.SetuidRefused},
		{"sticky directory", file(tar.Header{Name: "a/", Typeflag: tar.TypeDir, Mode: 0o1755}), archive.SetuidRefused},
		{"link target of a file", patch(func(h []byte) { h[157] = 'x' }), ""},
		{"old format", patch(func(h []byte) { clear(h[257:265]) }), ""},
		{"number not octal", patch(func(h []byte) { h[124] = '9' }), archive.Malformed},
		{"size in base 256", patch(func(h []byte) { clear(h[124:136]); h[124], h[135] = 0x80, 9 }), archive.DigestMismatch},
		{"data after a name", patch(func(h []byte) { h[99] = 'x' }), ""},
		{"size too large", patch(func(h []byte) { copy(h[124:136], "00077777777\x00") }), archive.TooLarge},
		{"size beyond the end", patch(func(h []byte) { copy(h[124:136], "00000100000\x00") }), archive.Truncated},
		{"checksum", archivertest.Gzip(badSum), archive.Malformed},
		{"data in the padding", archivertest.Gzip(append(append(bytes.Clone(good[:end-1]), 'x'), good[end:]...)), ""},
		{"no end", archivertest.Gzip(good[:end]), ""},
		{"half an end", archivertest.Gzip(good[:end+512]), ""},
		{"one zero block inside", archivertest.Gzip(append(append(bytes.Clone(good[:end]), make([]byte, 512)...), good...)), archive.Malformed},
		{"data behind the end", archivertest.Gzip(append(bytes.Clone(good), 'x')), ""},
		{"archive behind the end", archivertest.Gzip(append(bytes.Clone(good), good...)), ""},
		{"endless padding", archivertest.Gzip(append(bytes.Clone(good), make([]byte, 3<<20)...)), archive.HiddenData},
		{"second gzip member", append(archivertest.Gzip(good), archivertest.Gzip(nil)...), ""},
		{"junk behind gzip", append(archivertest.Gzip(good), 0), ""},
		{"gzip cut off", archivertest.Gzip(good)[:len(archivertest.Gzip(good))-9], archive.Truncated},
		{"gzip checksum", flip(archivertest.Gzip(good), -5), archive.Corrupt},
		{"gzip header alone", archivertest.Gzip(good)[:5], archive.Truncated},
		{"gzip of text", archivertest.Gzip([]byte(strings.Repeat("hello ", 200))), archive.NotAnArchive},
		{"gzip of nothing", archivertest.Gzip(nil), archive.NotAnArchive},
		{"empty tar", archivertest.Gzip(archivertest.Tar(t)), archive.NoSums},
		{"bomb", archivertest.Gzip(releaseTar(t, archivertest.TarEntry{Header: tar.Header{Name: "z"}, Content: strings.Repeat("\x00", 3<<20)})), archive.TooLarge},
		{"257 entries", archivertest.Gzip(releaseTar(t, manyTar(255)...)), archive.TooManyFiles},
		{"not listed", archivertest.Gzip(archivertest.Tar(t, archivertest.TarEntry{Header: tar.Header{Name: "sha256sums"}, Content: sumsOf(map[string]string{serverPath: server})},
			archivertest.TarEntry{Header: tar.Header{Name: serverPath}, Content: server}, archivertest.TarEntry{Header: tar.Header{Name: "x"}, Content: "x"})), archive.FileNotListed},
		{"other content", archivertest.Gzip(archivertest.Tar(t, archivertest.TarEntry{Header: tar.Header{Name: "sha256sums"}, Content: sumsOf(map[string]string{serverPath: "other"})},
			archivertest.TarEntry{Header: tar.Header{Name: serverPath}, Content: server})), archive.DigestMismatch},
	}
}

func flip(b []byte, at int) []byte {
	b[len(b)+at] ^= 1
	return b
}

func manyTar(n int) (entries []archivertest.TarEntry) {
	for i := range n {
		entries = append(entries, archivertest.TarEntry{Header: tar.Header{Name: fmt.Sprintf("f/%d", i)}})
	}
	return entries
}

// The error for a file that is not an archive names its type.
func TestNotAnArchive(t *testing.T) {
	for start, wantText := range map[string]string{
		"\n<!DOCTYPE html><html>": "HTML",
		"<html><body>502":         "HTML",
		`{"error":"no"}`:          "JSON",
		"<?xml version":           "XML",
		"\x7fELF\x02\x01":         "ELF",
		"MZ\x90":                  "Windows",
		"\xcf\xfa\xed\xfe":        "Mach-O",
		"#!/bin/sh\n":             "script",
		"BZh91AY":                 "bzip2",
		"\xfd7zXZ\x00":            "xz",
		"\x28\xb5\x2f\xfd":        "zstandard",
		"--b\r\nContent-Disposition: form-data; name=f": "multipart",
		"hello, world": "text",
		"\x01\x02\x03": "unknown",
		"\x00\x00":     "zero",
		"":             "empty",
		string(releaseTar(t, archivertest.TarEntry{Header: tar.Header{Name: "x"}})): "tar archive that is not compressed",
	} {
		_, err := archive.ReadHead(strings.NewReader(start), int64(len(start)))
		wantReason(t, err, archive.NotAnArchive)
		if err == nil || !strings.Contains(err.Error(), wantText) {
			t.Errorf("%.20q: want a word of %q, have %v", start, wantText, err)
		}
	}
}

// An upload that was cut off anywhere is refused, and nothing of it is left.
func TestTruncated(t *testing.T) {
	for name, whole := range map[string][]byte{
		"zip": releaseZip([]archivertest.ZipFile{{Name: serverPath, Content: server, Deflate: true, Flags: 8}}, archivertest.ZipEnd{}),
		"tar": archivertest.Gzip(releaseTar(t)),
	} {
		for i := range 64 {
			b := whole[:len(whole)*i/64]
			left, err := checkBytes(t, b, archive.Policy{})
			var e *archive.Error
			if !errors.As(err, &e) || i > 0 && e.Reason != archive.Truncated {
				t.Errorf("%s, %d of %d bytes: %v", name, len(b), len(whole), err)
			}
			if left != 1 {
				t.Errorf("%s, %d of %d bytes: %d blobs", name, len(b), len(whole), left)
			}
		}
	}
}
