package linktest

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
)

// maxValueLen is the maximum length of a value, in bytes.
const maxValueLen = 32

// A Binary is a linked binary with placeholders for its string variables.
type Binary struct {
	pkg   string
	env   []string
	text  []byte // content of the binary; nil if it is not in ELF format
	order binary.ByteOrder
	word  int64                    // pointer size in bytes
	at    map[string]stringOffsets // by variable
}

// stringOffsets holds the file offsets of a string's bytes and of its header (pointer and length).
type stringOffsets struct{ bytes, header int64 }

// Link links the main package pkg, with a placeholder for each of the string variables, such as main.version. env is
// added to the environment of the go command.
func Link(pkg string, env []string, variables ...string) (*Binary, error) {
	p := &Binary{pkg: pkg, env: env}
	dir, err := os.MkdirTemp("", "linktest-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	values := map[string]string{}
	for _, v := range variables {
		values[v] = strings.Repeat("-", maxValueLen-len(v)) + v // unique, so that the linker cannot merge two placeholders
	}
	path := filepath.Join(dir, "program")
	if err := p.link(path, values); err != nil {
		return nil, err
	}
	p.text, err = os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(p.text, []byte(elf.ELFMAG)) {
		p.text = nil
		return p, nil
	}
	return p, p.find(values)
}

func (p *Binary) link(path string, values map[string]string) error {
	flags := "-s -w"
	for name, value := range values {
		flags += " -X " + name + "=" + value
	}
	// Omit -trimpath, so that the packages compiled for the tests are reused from the build cache.
	cmd := exec.Command("go", "build", "-buildvcs=false", "-ldflags", flags, "-o", path, p.pkg)
	cmd.Env = append(os.Environ(), p.env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("link %s with %v: %w\n%s", p.pkg, values, err, out)
	}
	return nil
}

// find records where each placeholder is in the binary. It needs no symbol table, which would make every archive
// larger.
func (p *Binary) find(values map[string]string) error {
	f, err := elf.NewFile(bytes.NewReader(p.text))
	if err != nil {
		return err
	}
	p.order = f.ByteOrder
	p.word = 8
	if f.Class == elf.ELFCLASS32 {
		p.word = 4
	}

	p.at = map[string]stringOffsets{}
	for name, value := range values {
		at, found := p.locate(f.Section(".rodata"), value)
		if !found {
			return fmt.Errorf("%s was linked, but has no string variable %s", p.pkg, name)
		}
		p.at[name] = at
	}
	return nil
}

// locate returns the copy of value that a string header points to. The build information has another one.
func (p *Binary) locate(constants *elf.Section, value string) (_ stringOffsets, found bool) {
	header := make([]byte, 2*p.word)
	p.putWord(header[p.word:], maxValueLen)
	for offset := int(constants.Offset); ; offset++ {
		i := bytes.Index(p.text[offset:], []byte(value))
		if i < 0 {
			return stringOffsets{}, false
		}
		offset += i
		p.putWord(header, constants.Addr+uint64(offset)-constants.Offset)
		if at := bytes.Index(p.text, header); at >= 0 {
			return stringOffsets{int64(offset), int64(at)}, true
		}
	}
}

func (p *Binary) putWord(b []byte, n uint64) {
	if p.word == 8 {
		p.order.PutUint64(b, n)
	} else {
		p.order.PutUint32(b, uint32(n))
	}
}

// Write writes a copy of the binary with the given values, of at most 32 bytes each. Omitted variables are "". The file
// can be executed at once.
func (p *Binary) Write(path string, values map[string]string) error {
	if p.text == nil {
		return p.link(path, values)
	}
	text := bytes.Clone(p.text)
	for name, at := range p.at {
		value := values[name]
		if len(value) > maxValueLen {
			return fmt.Errorf("%s=%s is longer than %d bytes", name, value, maxValueLen)
		}
		copy(text[at.bytes:], value)
		p.putWord(text[at.header+p.word:], uint64(len(value)))
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	// A child forked meanwhile would hold the file open for writing, and exec would fail with "text file busy".
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, text, 0o755)
}
