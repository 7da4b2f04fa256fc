package journal

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/limits"
)

// A journal may have been written by any released library version. Each version also drops the fields that it does not
// know when it rewrites the file. This file derives such fields from what was stored instead.
//
// Binaries of those versions can still be restored, and then read the converted journal. So a conversion only adds
// fields, except that it replaces the server's arguments, which only a binary on trial reads.

// decode parses the content of a journal file, and converts it to the current form.
func decode(data []byte) (Journal, error) {
	var j Journal
	if err := json.Unmarshal(data, &j); err != nil {
		return Journal{}, err
	}

	completeFailure(&j.Failure)
	completeFailure(&j.Setback.Failure)

	// Up to version 0.7.0, only the message says that a binary has refused the data.
	if strings.HasPrefix(j.Why, "refuses the data: ") || strings.HasPrefix(j.Why, "cannot read the data: ") {
		j.RefusesData = true
	}

	// Versions before 0.6.0 stored no limit for a restore or replay.
	for _, guard := range []*Guard{j.Guard, j.LastGuard} {
		if guard != nil && guard.Longest == 0 {
			guard.Longest = limits.DefaultMemberTimeout
		}
	}

	// Versions before 0.4.0 listed the companions only in the guard.
	if len(j.Companions) == 0 {
		j.Companions = j.latestGuard().Companions
	}

	// Version 0.1.0 stored the server's arguments rather than their sum.
	if j.Guard != nil && j.Guard.ArgsSum == "" {
		var stored struct{ Guard struct{ Args []string } }
		if err := json.Unmarshal(data, &stored); err != nil {
			return Journal{}, err
		}
		if len(stored.Guard.Args) > 0 {
			j.Guard.ArgsSum = SumArgs(stored.Guard.Args)
		}
	}
	return j, nil
}

// completeFailure derives the other fields of f from its message, which is all that versions before 0.5.0 stored.
func completeFailure(f *Failure) {
	if f.Why == "" || f.Cause != "" {
		return
	}
	f.Cause = causeInMessage(f.Why)

	// The error of the Ready hook may be followed by the time limit, or by the time that the previous binary took.
	readyError := regexp.MustCompile(`(?s)is not ready: (.*?)(, \S+ after it.*| \(\S+ took \S+\))?$`)
	if match := readyError.FindStringSubmatch(f.Why); match != nil {
		f.ReadyError = archive.DigestOf([]byte(match[1]))
	}
}

// causeInMessage returns the cause that the stored message of a failure implies.
func causeInMessage(why string) Cause {
	if strings.Contains(why, "was ended at the machine by ") {
		return CauseOperator
	}

	verb, _, _ := strings.Cut(why, " ")
	switch verb {
	case "crashed":
		return CauseCrashes
	case "exited":
		return CauseStartLimit
	case "died":
		return CauseDied
	}

	for _, phrase := range []string{"is not ready", "not become ready", "not stay healthy", "was unhealthy"} {
		if strings.Contains(why, phrase) {
			return CauseUnready
		}
	}
	return CauseOther
}
