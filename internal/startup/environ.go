package startup

import (
	"os"
	"slices"
	"strings"
)

// initialEnviron returns the environment that the kernel gave this program, where that can be
// read: an init function may have loaded an .env file or removed a secret before main.
func initialEnviron() []string {
	b, err := os.ReadFile("/proc/self/environ")
	if err != nil || len(b) == 0 {
		return os.Environ()
	}
	return strings.Split(strings.TrimSuffix(string(b), "\x00"), "\x00")
}

// Clean makes Environ leave out what the application has set.
func Clean() {
	process.Lock()
	defer process.Unlock()
	process.clean = true
}

// Environ returns the environment of the next program: that of the start, and on top of it
// what the application has set. A variable that it has removed or emptied comes back.
func Environ() []string {
	process.Lock()
	defer process.Unlock()
	if process.start == nil {
		return os.Environ()
	}
	return merge(process.env, os.Environ(), process.clean)
}

func merge(initial, present []string, clean bool) []string {
	env, at := []string{}, map[string]int{}
	add := func(entries []string, override bool) {
		for _, entry := range entries {
			name, value, _ := strings.Cut(entry, "=")
			if i, known := at[name]; !known {
				at[name], env = len(env), append(env, entry)
			} else if override && value != "" {
				env[i] = entry
			}
		}
	}
	add(initial, false) // of two with one name the first counts, as for os.Getenv
	if !clean {
		add(present, true)
	}
	return env
}

// Getenv reads a variable of the library or of a supervisor, also if the application has
// removed it since the start.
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

// Setenv sets a variable of the library or of a supervisor, for this program and the next.
func Setenv(name, value string) {
	Unsetenv(name)
	process.Lock()
	defer process.Unlock()
	os.Setenv(name, value)
	if process.start != nil {
		process.env = append(process.env, name+"="+value)
	}
}

// Unsetenv removes a variable that was meant for this program alone. It does not come back.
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
