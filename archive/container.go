package archive

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
)

const (
	inflateBuffer = 128 << 10 // how much compressed data is read at a time
	maxRawName    = 8 << 10   // limits even the names that are stripped or ignored
)

// A rawEntry is a regular file or a directory, as the archive stores it.
type rawEntry struct {
	name    string // that of a directory ends in a slash
	dir     bool
	size    int64
	mode    uint32
	content io.Reader // yields exactly size bytes, or fails
	zipFile *zip.File // nil in a tar archive
}

// An entry is a regular file of a release.
type entry struct {
	name    string // relative to the enclosing folder
	size    int64
	exec    bool      // any execute bit is set
	zipFile *zip.File // nil in a tar archive
}

// A container is a zip or tar archive whose entries have been checked.
type container struct {
	format      Format
	size        int64
	maxUnpacked int64  // limits the total size of the files
	in          folder // the enclosing folder

	files []entry           // in the order of the archive
	heads map[string][]byte // the content of the metadata files, by name: see headLimit
}

// scan detects the format of the archive in r, checks its entries, and reads its metadata files into memory.
// maxUnpacked limits the total size of its files. If all files are in one enclosing folder, their names are returned
// relative to it.
func scan(r io.ReaderAt, size, maxUnpacked int64) (*container, error) {
	format, err := detectFormat(r, size)
	if err != nil {
		return nil, err
	}

	scanIn := func(in folder) (*container, error) {
		c := &container{format: format, size: size, maxUnpacked: maxUnpacked, in: in, heads: map[string][]byte{}}
		err := c.walk(r, func(e entry, content io.Reader) error {
			c.files = append(c.files, e)
			return readHead(c.heads, e, content)
		})
		if err != nil {
			return nil, err
		}
		return c, nil
	}

	// The first scan takes the names as they are.
	scanned, err := scanIn(folder{})

	// If a folder encloses all files, a second scan takes the names relative to it. This can cure an error of the
	// first scan, which may have refused only the folder's own name.
	if enclosing := findEnclosingFolder(scanned, err, scanIn); enclosing.top != "" {
		return scanIn(enclosing)
	}
	return scanned, err
}

// detectFormat returns the format of the archive in r, or a refusal that names the type of the file.
func detectFormat(r io.ReaderAt, size int64) (Format, error) {
	if size < 0 {
		return "", fmt.Errorf("archive: scan: negative size %d", size)
	}
	start := make([]byte, min(size, sniffBytes))
	if err := readFull(r, start, 0); err != nil {
		return "", err
	}

	switch {
	case bytes.HasPrefix(start, []byte("PK\x03\x04")), bytes.HasPrefix(start, []byte("PK\x05\x06")):
		// A zip archive starts with its first entry or, if it is empty, with its end record.
		return Zip, nil
	case bytes.HasPrefix(start, []byte{0x1f, 0x8b}):
		return TarGzip, nil
	}
	return "", refuse(NotAnArchive, "", "this is "+sniff(start)+", not a zip or gzip-compressed tar archive")
}

// findEnclosingFolder returns the folder that encloses all files of an archive, or the zero folder. scanned and scanErr
// are the result of a scan with the names as they are. If that scan has refused a name, the fault may be only in the
// enclosing folder's name, so the files are listed again with scanIn, without checking their names.
func findEnclosingFolder(scanned *container, scanErr error, scanIn func(folder) (*container, error)) folder {
	if refusal, ok := asError(scanErr); ok && refusal.Reason == BadName {
		scanned, _ = scanIn(folder{loose: true})
	}
	if scanned == nil { // the scan has failed
		return folder{}
	}
	return folderOf(scanned.files)
}

// walk reads the archive from r, checks each entry, and calls do for each file of the release. Content that do leaves
// unread is not verified.
func (c *container) walk(r io.ReaderAt, do func(e entry, content io.Reader) error) error {
	read := readZip
	if c.format == TarGzip {
		read = readTar
	}

	checker := entryChecker{in: c.in, maxUnpacked: c.maxUnpacked}
	return read(io.NewSectionReader(source{r}, 0, c.size), c.size, func(raw rawEntry) error {
		name, ignored, err := checker.check(raw)
		if err != nil || ignored || raw.dir {
			return err
		}
		return do(entry{name: name, size: raw.size, exec: raw.mode&modeExec != 0, zipFile: raw.zipFile}, raw.content)
	})
}

// An entryChecker checks the entries of one archive, in turn.
type entryChecker struct {
	in          folder
	maxUnpacked int64

	names    nameSet
	entries  int
	unpacked int64
}

// check refuses an unsafe entry, and one that exceeds a limit. It returns its name relative to the enclosing folder.
// An entry is ignored if it is that folder itself, or an artifact of a desktop or archiver.
func (c *entryChecker) check(raw rawEntry) (name string, ignored bool, err error) {
	c.entries++
	if c.entries > MaxEntries {
		return "", false, tooManyEntries()
	}
	if len(raw.name) > maxRawName {
		return "", false, checkName(raw.name)
	}

	relative, elsewhere := c.in.relativeName(raw.name)
	name = relative
	if raw.dir {
		name = strings.TrimSuffix(relative, "/")
	}
	if raw.dir && raw.size != 0 {
		return "", false, refuse(SpecialFile, name, "is a directory with content")
	}
	if isEnclosingFolder := raw.dir && relative == ""; isEnclosingFolder {
		return "", true, nil
	}

	// The name of an ignored entry, such as .DS_Store, may be unsafe or a duplicate.
	ignored = elsewhere || isDesktopArtifact(name)
	if !ignored && !c.in.loose {
		if err := checkName(name); err != nil {
			return "", false, err
		}
		if err := c.names.add(name, raw.dir); err != nil {
			return "", false, err
		}
	}
	if err := checkModeBits(name, raw.mode); err != nil {
		return "", false, err
	}

	if raw.size > c.maxUnpacked-c.unpacked {
		detail := fmt.Sprintf("this file of %d bytes takes the unpacked size over the limit of %d",
			raw.size, c.maxUnpacked)
		return "", false, tooLarge(LimitUnpacked, name, detail)
	}
	c.unpacked += raw.size
	return name, ignored, nil
}

func tooManyEntries() *Error {
	return refuse(TooManyFiles, "", fmt.Sprintf("it has more than %d entries", MaxEntries))
}

// A source reads an archive within its size. Its errors are of type *readError, so that they can be told from those of
// a parser.
type source struct{ r io.ReaderAt }

func (s source) ReadAt(p []byte, off int64) (int, error) {
	if err := readFull(s.r, p, off); err != nil {
		return 0, &readError{err}
	}
	return len(p), nil
}

// A readError is a failure of the storage that holds an archive. It is no reason to refuse that archive.
type readError struct{ error }

func (e *readError) Unwrap() error { return e.error }

// parseError returns a refusal with the given reason for the error err of a parser, unless err is a refusal already, or
// a failure of the storage.
func parseError(err error, reason, name, detail string) error {
	var failedRead *readError
	if _, refused := asError(err); refused || errors.As(err, &failedRead) {
		return err
	}
	if err == io.EOF { // callers would take it for the end of their own input
		err = io.ErrUnexpectedEOF
	}
	return &Error{Reason: reason, Name: name, Detail: detail, Err: err}
}
