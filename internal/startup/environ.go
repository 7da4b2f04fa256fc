package startup

import (
	"os"
	"slices"
	"strings"
	"unsafe"

	"github.com/leaderlast/leaderlast/internal/procstat"
)

// initialEnviron returns the environment with which this process was started, or the current one if /proc is not
// available. They differ if an init function has loaded an .env file or removed a secret before main.
func initialEnviron() []string {
	b, err := os.ReadFile("/proc/self/environ")
	if err != nil || len(b) == 0 {
		// The file belongs to root if the process has gained file capabilities or has forbidden core dumps. It only
		// shows a part of the initial stack, which stays mapped and which Go never moves.
		s := procstat.Read("/proc/self")
		if s.EnvStart == 0 || s.EnvEnd < s.EnvStart {
			return os.Environ()
		}
		b = unsafe.Slice((*byte)(unsafe.Add(nil, s.EnvStart)), s.EnvEnd-s.EnvStart)
	}
	return strings.FieldsFunc(string(b), func(r rune) bool { return r == 0 })
}

// Environ returns the environment for the next binary: the initial one, with the library's own changes. Whatever the
// application has set is left out, or a loader of .env files would never see a changed value.
func Environ() []string {
	process.Lock()
	defer process.Unlock()
	if process.start == nil {
		return os.Environ()
	}
	return withoutDuplicates(process.env)
}

// WithAdditions returns [Environ], and the variables that the application has added. It is for a probe, which cannot
// load them itself, because it runs in another directory.
func WithAdditions() []string { return withoutDuplicates(append(Environ(), os.Environ()...)) }

// withoutDuplicates returns a copy of env with only the first entry for each name, which is the one that os.Getenv finds.
func withoutDuplicates(env []string) []string {
	unique := []string{}
	seen := map[string]bool{}
	for _, entry := range env {
		name, _, _ := strings.Cut(entry, "=")
		if !seen[name] {
			seen[name] = true
			unique = append(unique, entry)
		}
	}
	return unique
}

// Getenv returns an environment variable of the library or a supervisor. It falls back to the initial environment, in
// case the application has removed the variable.
func Getenv(name string) string {
	if value := os.Getenv(name); value != "" {
		return value
	}
	process.Lock()
	defer process.Unlock()
	for _, entry := range process.env {
		if value, ok := strings.CutPrefix(entry, name+"="); ok {
			return value
		}
	}
	return ""
}

// Setenv sets an environment variable of the library or a supervisor, for this process and for the next binary.
func Setenv(name, value string) {
	Unsetenv(name)
	process.Lock()
	defer process.Unlock()
	os.Setenv(name, value)
	if process.start != nil {
		process.env = append(process.env, name+"="+value)
	}
}

// Unsetenv removes a variable from both the current and the recorded environment, so that the next binary does not
// inherit it.
func Unsetenv(name string) {
	process.Lock()
	defer process.Unlock()
	os.Unsetenv(name)
	process.env = Without(process.env, name)
}

// Without returns env without the named variables.
func Without(env []string, names ...string) []string {
	return slices.DeleteFunc(slices.Clone(env), func(entry string) bool {
		name, _, _ := strings.Cut(entry, "=")
		return slices.Contains(names, name)
	})
}
