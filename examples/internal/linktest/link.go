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

// room is how long a value may be.
const room = 32

// A Program was linked, and has room for other values.
type Program struct {
	pkg   string
	env   []string
	text  []byte // of the file; nil if this is no ELF system
	order binary.ByteOrder
	word  int64             // bytes of one
	at    map[string]places // by variable
}

// places are offsets in the file: of the bytes of a string, and of the pointer and the
// length that are the string.
type places struct{ bytes, header int64 }

// Link links the main package pkg. The variables, such as main.version, are strings
// of that program. env is added to the environment of the go command.
func Link(pkg string, env []string, variables ...string) (*Program, error) {
	p := &Program{pkg: pkg, env: env}
	dir, err := os.MkdirTemp("", "linktest-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	values := map[string]string{}
	for _, v := range variables {
		values[v] = strings.Repeat("-", room-len(v)) + v // no two share their text
	}
	path := filepath.Join(dir, "program")
	if err := p.link(path, values); err != nil {
		return nil, err
	}
	if p.text, err = os.ReadFile(path); err != nil {
		return nil, err
	}
	if !bytes.HasPrefix(p.text, []byte(elf.ELFMAG)) {
		p.text = nil
		return p, nil
	}
	return p, p.find(values)
}

func (p *Program) link(path string, values map[string]string) error {
	flags := "-w"
	for name, value := range values {
		flags += " -X " + name + "=" + value
	}
	// Without -trimpath the build cache has the packages, from the build of the tests.
	cmd := exec.Command("go", "build", "-buildvcs=false", "-ldflags", flags, "-o", path, p.pkg)
	cmd.Env = append(os.Environ(), p.env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("link %s with %v: %w\n%s", p.pkg, values, err, out)
	}
	return nil
}

// find learns where the values lie, and their lengths.
func (p *Program) find(values map[string]string) error {
	f, err := elf.NewFile(bytes.NewReader(p.text))
	if err != nil {
		return err
	}
	symbols, err := f.Symbols()
	if err != nil {
		return err
	}
	offsets := map[string]int64{}
	for _, s := range symbols {
		if int(s.Section) < len(f.Sections) {
			section := f.Sections[s.Section]
			offsets[s.Name] = int64(s.Value - section.Addr + section.Offset)
		}
	}
	p.order, p.word, p.at = f.ByteOrder, 8, map[string]places{}
	if f.Class == elf.ELFCLASS32 {
		p.word = 4
	}
	for name, value := range values {
		at := places{offsets[name+".str"], offsets[name]}
		if !bytes.HasPrefix(p.text[at.bytes:], []byte(value)) || p.length(p.text, at) != room {
			return fmt.Errorf("%s was linked, and %s is not where it was looked for", p.pkg, name)
		}
		p.at[name] = at
	}
	return nil
}

func (p *Program) length(text []byte, at places) uint64 {
	if b := text[at.header+p.word:]; p.word == 8 {
		return p.order.Uint64(b)
	} else {
		return uint64(p.order.Uint32(b))
	}
}

func (p *Program) setLength(text []byte, at places, n int) {
	if b := text[at.header+p.word:]; p.word == 8 {
		p.order.PutUint64(b, uint64(n))
	} else {
		p.order.PutUint32(b, uint32(n))
	}
}

// Write makes the program with these values, at most 32 bytes each. A variable that
// is left out is "". The file can be executed at once.
func (p *Program) Write(path string, values map[string]string) error {
	if p.text == nil {
		return p.link(path, values)
	}
	text := bytes.Clone(p.text)
	for name, at := range p.at {
		value := values[name]
		if len(value) > room {
			return fmt.Errorf("%s=%s is longer than %d bytes", name, value, room)
		}
		copy(text[at.bytes:], value)
		p.setLength(text, at, len(value))
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	// A child that is forked meanwhile would hold the file open for writing, and
	// nobody could start it ("text file busy").
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	return os.WriteFile(path, text, 0o755)
}
