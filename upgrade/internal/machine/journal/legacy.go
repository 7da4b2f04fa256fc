package journal

import "strings"

// Older library versions store only the message of a Failure, and drop its other fields when they rewrite the
// journal. The methods in this file fall back to that message.

// EndedBy precedes the operator's name in the message of a rollback by the put-back command.
const EndedBy = "was ended at the machine by "

// cause returns f.Cause or, if that is missing, the cause that the message implies. Older library versions store only
// the message.
func (f Failure) cause() Cause {
	if f.Cause != "" {
		return f.Cause
	}
	if strings.Contains(f.Why, EndedBy) {
		return CauseOperator
	}

	verb, _, _ := strings.Cut(f.Why, " ")
	switch verb {
	case "crashed":
		return CauseCrashes
	case "exited":
		return CauseStartLimit
	case "died":
		return CauseDied
	}

	for _, phrase := range []string{"is not ready", "not become ready", "not stay healthy", "was unhealthy"} {
		if strings.Contains(f.Why, phrase) {
			return CauseUnready
		}
	}
	return CauseOther
}

// HadReadyError reports whether the binary failed because its Ready hook returned the same error as err. If the
// restored binary has the same error, the release was probably not at fault.
func (f Failure) HadReadyError(err error) bool {
	if f.ReadyError == NotReady(err).ReadyError {
		return true
	}

	onlyMessage := f.Cause == "" // an older library version has written f
	return onlyMessage && strings.Contains(f.Why, "is not ready: "+err.Error())
}

// ManualInstall is the default value of Trouble, stored while nothing is wrong. Older library versions lack
// ReplacedManually. If such a binary is installed manually, it ends its turn with this message instead of overwriting
// itself. All versions compare Trouble with this value, so it is part of the stored format.
const ManualInstall = "another program was put in place by hand while the upgrade worked, and stays"
