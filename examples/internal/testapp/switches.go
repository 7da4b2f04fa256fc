//go:build linux

package main

import (
	"log"
	"os"
	"slices"
	"strings"
	"time"
)

// environment is that of the start, because a habit may clear the real one.
var environment = os.Environ()

// setting returns the value of an environment variable.
func setting(name string) string {
	for _, entry := range environment {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	return ""
}

// duration returns a setting as a duration, or zero if it is not set.
func duration(name string) time.Duration {
	d, _ := time.ParseDuration(setting(name))
	return d
}

// on reports whether a setting is 1, or lists this version.
func on(name string) bool { return setting(name) == "1" || lists(name, version) }

// has reports whether the server has a habit.
func has(habit string) bool { return lists("HABITS", habit) }

func lists(name, item string) bool { return slices.Contains(strings.Split(setting(name), ","), item) }

// stateFile returns the name of the file that gives this version a state.
func stateFile(state string) string { return version + " " + state }

// is reports whether this version has a state.
func is(state string) bool { return exists(stateFile(state)) }

// pause blocks while this version has the state stage, and logs that once with its PID. If the state's file is not
// empty, the process exits instead. A process with arguments, such as an upgrade command, never pauses.
func pause(stage string) {
	for logged := false; len(os.Args) == 1; logged = true {
		text, err := os.ReadFile(stateFile(stage))
		if err != nil {
			return
		}
		if !logged {
			log.Println(stateFile(stage), os.Getpid())
		}
		if len(text) > 0 {
			os.Exit(1)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

func awaitFile(name string) {
	for !exists(name) {
		time.Sleep(10 * time.Millisecond)
	}
}

func awaitRemoval(name string) {
	for exists(name) {
		time.Sleep(10 * time.Millisecond)
	}
}
