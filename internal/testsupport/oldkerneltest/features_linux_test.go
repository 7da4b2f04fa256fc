package oldkerneltest_test

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	root = "../../.."
	list = "../../../docs/files/system-calls.txt"
)

// systemCalls names the system call of each function of syscall and unix that is not simply its name in lower case.
// "" is for conversions, helpers, and functions whose call is an argument.
var systemCalls = map[string]string{
	"Access": "faccessat", "ClockGettime": "clock_gettime", "CloseOnExec": "fcntl", "Exec": "execve",
	"FcntlFlock": "fcntl", "FcntlInt": "fcntl", "ForkExec": "clone", "Fstat": "stat", "Getrlimit": "prlimit64",
	"GetsockoptInt": "getsockopt", "IoctlFileClone": "ioctl", "Lstat": "stat", "MemfdCreate": "memfd_create",
	"PidfdOpen": "pidfd_open", "PidfdSendSignal": "pidfd_send_signal", "Poll": "ppoll", "PrctlRetInt": "prctl",
	"PthreadSigmask": "rt_sigprocmask", "Rmdir": "unlinkat", "SendmsgN": "sendmsg", "Seteuid": "setresuid",
	"SetNonblock": "fcntl", "Setrlimit": "prlimit64", "GetsockoptTCPInfo": "getsockopt",
	"Fstatat": "stat", "Open": "openat", "Pread": "pread64", "ReadDirent": "getdents64", "Seek": "lseek",

	"BytePtrFromString": "", "ByteSliceToString": "", "Errno": "", "ParseSocketControlMessage": "",
	"ParseUnixRights": "", "RawSyscall": "", "RawSyscall6": "", "Signal": "", "Syscall": "", "Syscall6": "",
	"UnixRights": "", "WaitStatus": "", "ParseDirent": "",
}

var (
	// Constants with these prefixes select features that have versions of their own.
	featureConstant = regexp.MustCompile(`^(CLONE|F_OFD|PIDFD|PR|RENAME|SEEK|SO|STATX)_`)

	// The members of systemd's set @privileged that a server's library could have a use for.
	privilegedCall = regexp.MustCompile(`^([fl]?chown(at)?|capset|chroot|setgroups|set(fs|re|res)?uid)$`)
)

// A use is a kernel feature that a source file names.
type use struct {
	feature, file string
	asksFirst     bool // the file imports package privilege, or belongs to it
}

func TestEveryFeatureIsListed(t *testing.T) {
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	for _, u := range libraryUses(t) {
		if !strings.Contains(string(text), "`"+u.feature+"`") {
			t.Errorf("%s uses %s: add it to %s with its first version, or to systemCalls if it has another name",
				u.file, u.feature, list)
		}
	}
}

func TestPrivilegedCallsAreChecked(t *testing.T) {
	for _, u := range libraryUses(t) {
		if privilegedCall.MatchString(u.feature) && !u.asksFirst {
			t.Errorf("%s calls %s, for which a hardened unit kills the server: ask package privilege first", u.file, u.feature)
		}
	}
}

// libraryUses returns the uses in the files that an application on Linux may link.
func libraryUses(t *testing.T) (all []use) {
	t.Helper()
	err := filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if entry.IsDir() {
			if path != root && !isLibrary(entry.Name()) {
				return fs.SkipDir
			}
			return nil
		}

		isSource := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
		if !isSource {
			return nil
		}
		if built, err := build.Default.MatchFile(filepath.Split(path)); err != nil || !built {
			return err
		}
		uses, err := usesOf(path)
		all = append(all, uses...)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	if !slices.ContainsFunc(all, func(u use) bool { return u.feature == "execve" }) {
		t.Fatal("the search has missed the library")
	}
	return all
}

func isLibrary(dir string) bool {
	forTestsAndDemos := []string{"bench", "examples", "localpg", "testdata", "testsupport"}
	return !strings.HasPrefix(dir, ".") && !strings.HasSuffix(dir, "test") && !slices.Contains(forTestsAndDemos, dir)
}

func usesOf(path string) (all []use, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	asksFirst := file.Name.Name == "privilege" || slices.ContainsFunc(file.Imports, func(i *ast.ImportSpec) bool {
		return strings.HasSuffix(i.Path.Value, `/internal/privilege"`)
	})

	for node := range ast.Preorder(file) {
		if feature := featureOf(node); feature != "" {
			all = append(all, use{feature, strings.TrimPrefix(path, root+"/"), asksFirst})
		}
	}
	return all, nil
}

// featureOf returns the name that the list has for what node uses, or "" if it uses nothing.
func featureOf(node ast.Node) string {
	call, isCall := node.(*ast.CallExpr)
	if isCall {
		node = call.Fun
	}

	pkg, name := qualifiedName(node)
	if pkg == "os" && (name == "Chown" || name == "Lchown") {
		return "fchownat"
	}
	if pkg != "unix" && pkg != "syscall" {
		return ""
	}

	if number, ok := strings.CutPrefix(name, "SYS_"); ok {
		return strings.ToLower(number)
	}
	if featureConstant.MatchString(name) {
		return name
	}
	if !isCall {
		return ""
	}
	if other, ok := systemCalls[name]; ok {
		return other
	}
	return strings.ToLower(name)
}

// qualifiedName splits an expression such as unix.Kill. It returns empty strings for other nodes.
func qualifiedName(node ast.Node) (pkg, name string) {
	if selector, ok := node.(*ast.SelectorExpr); ok {
		if x, ok := selector.X.(*ast.Ident); ok {
			return x.Name, selector.Sel.Name
		}
	}
	return "", ""
}
