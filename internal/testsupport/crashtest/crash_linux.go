package crashtest

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/internal/testsupport/faultfs"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
)

// variable is the environment variable that passes the directory to the traced process.
const variable = "LEADERLAST_CRASHTEST"

// Trace runs write on an empty directory, in a child process under strace, and returns a log of its file operations. It
// must be the first call in a test, because the child runs the same test up to this point.
func Trace(t *testing.T, write func(dir string) error) *faultfs.Log {
	t.Helper()
	if dir := os.Getenv(variable); dir != "" {
		if err := write(dir); err != nil {
			t.Fatal(err)
		}
		t.SkipNow()
	}
	strace, err := exec.LookPath("strace")
	hosttest.Needs(t, err == nil, "strace")
	dir, out := t.TempDir(), filepath.Join(t.TempDir(), "calls")
	traced := exec.Command(strace, "-f", "-y", "-xx", "-s", "1000000", "-o", out,
		"-e", "trace=openat,write,pwrite64,fsync,fdatasync,fchmod,rename,renameat,renameat2,link,linkat,unlink,unlinkat,"+
			"ftruncate,fallocate,copy_file_range",
		os.Args[0], "-test.run", "^"+t.Name()+"$")
	traced.Env = append(os.Environ(), variable+"="+dir)
	if output, err := traced.CombinedOutput(); err != nil {
		hosttest.Needs(t, !strings.Contains(string(output), "ptrace"), "the right to trace")
		t.Fatalf("%v: %s", err, output)
	}
	f, err := os.Open(out)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	r, err := newReplay(dir, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(f)
	lines.Buffer(nil, 64<<20)
	for lines.Scan() {
		if err := r.replayLine(lines.Text()); err != nil {
			t.Fatalf("%v: %.200s", err, lines.Text())
		}
	}
	if lines.Err() != nil || r.calls == 0 {
		t.Fatalf("%d calls in %s: %v", r.calls, dir, lines.Err())
	}
	return r.fs.Log
}

// A replay repeats the system calls of a trace in another directory, through a faultfs.FS that logs them.
type replay struct {
	from, to string
	fs       *faultfs.FS
	open     map[string]durable.File // the created files, by their current path
	begun    map[string]string       // calls that another thread has interrupted, by thread
	calls    int
}

func newReplay(from, to string) (*replay, error) {
	log, err := faultfs.NewLog(to)
	return &replay{from: from, to: to, fs: &faultfs.FS{Under: durable.OS{}, Log: log},
		open: map[string]durable.File{}, begun: map[string]string{}}, err
}

var (
	call    = regexp.MustCompile(`^(\w+)\((.*)\) += (-?\d+)`)
	resumed = regexp.MustCompile(`^<\.\.\. \w+ resumed>`)
	text    = regexp.MustCompile(`"((?:\\x[0-9a-f]{2})*)"`)
	handle  = regexp.MustCompile(`^\d+<((?:\\x[0-9a-f]{2}|[^>])*)>`)
)

// replayLine parses one line of strace output, and replays the system call if it is complete and succeeded.
func (r *replay) replayLine(s string) error {
	thread, s, _ := strings.Cut(s, " ")
	s = strings.TrimLeft(s, " ")
	if before, cut := strings.CutSuffix(s, " <unfinished ...>"); cut {
		r.begun[thread] = before
		return nil
	}
	if m := resumed.FindString(s); m != "" {
		s = r.begun[thread] + s[len(m):]
	}
	m := call.FindStringSubmatch(s)
	if m == nil || m[3][0] == '-' {
		return nil // a signal, an exit or a failed call
	}
	var texts []string
	for _, q := range text.FindAllStringSubmatch(m[2], -1) {
		texts = append(texts, unhex(q[1]))
	}
	on := ""
	if h := handle.FindStringSubmatch(m[2]); h != nil {
		on = unhex(h[1])
	}
	return r.replayCall(m[1], m[2], on, texts)
}

func unhex(s string) string {
	if t, err := strconv.Unquote(`"` + s + `"`); err == nil {
		return t
	}
	return s
}

// replayPath maps a path in the traced directory to the replay directory. It returns false for any other path.
func (r *replay) replayPath(path string) (string, bool) {
	rest, ok := strings.CutPrefix(path, r.from)
	return r.to + rest, ok && (rest == "" || rest[0] == '/')
}

// replayCall repeats the system call name if it concerns the traced directory. args is its raw argument list, on is the
// path of its first file descriptor, and texts are its string arguments.
func (r *replay) replayCall(name, args, on string, texts []string) (err error) {
	subject := on
	switch name {
	case "openat", "rename", "renameat", "renameat2", "link", "linkat", "unlink", "unlinkat":
		subject = texts[0]
	case "copy_file_range": // the destination is the third argument
		if h := handle.FindStringSubmatch(strings.Split(args, ", ")[2]); h != nil {
			subject = unhex(h[1])
		}
	}
	path, ours := r.replayPath(subject)
	if !ours {
		return nil
	}
	r.calls++
	file := r.open[path]
	switch name {
	case "openat":
		if _, err := os.Lstat(path); !strings.Contains(args, "O_CREAT") || err == nil {
			return nil
		}
		r.open[path], err = r.fs.Create(path)
		return err
	case "fsync", "fdatasync":
		if path == r.to {
			return r.fs.SyncDir(path)
		}
	case "rename", "renameat", "renameat2":
		to, _ := r.replayPath(texts[1])
		if strings.Contains(args, "RENAME_") {
			return fmt.Errorf("not known here: %s", name)
		}
		r.open[to] = file
		delete(r.open, path)
		return r.fs.Rename(path, to)
	case "link", "linkat":
		to, _ := r.replayPath(texts[1])
		r.open[to] = file
		return r.fs.Link(path, to)
	case "unlink", "unlinkat":
		delete(r.open, path)
		return r.fs.Remove(path)
	}
	if file == nil {
		return fmt.Errorf("not known here: %s of %s", name, path)
	}
	switch name {
	case "write":
		_, err = file.Write([]byte(texts[0]))
	case "copy_file_range": // assumed to copy a whole file
		from, _ := r.replayPath(on)
		var text []byte
		if text, err = os.ReadFile(from); err == nil {
			_, err = file.Write(text)
		}
	case "ftruncate":
		if info, e := file.Stat(); e != nil || !strings.HasSuffix(args, fmt.Sprint(" ", info.Size)) {
			err = errors.New("not known here: ftruncate to another size")
		}
	case "fsync", "fdatasync":
		err = file.Sync()
	case "fchmod":
		err = file.Chmod(fs.FileMode(0o600))
	case "fallocate":
		var size int64
		if size, err = strconv.ParseInt(args[strings.LastIndexByte(args, ' ')+1:], 10, 64); err == nil {
			err = file.Allocate(size)
		}
	default:
		err = fmt.Errorf("not known here: %s", name)
	}
	return err
}
