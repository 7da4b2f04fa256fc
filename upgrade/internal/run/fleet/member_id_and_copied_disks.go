package fleet

import (
	"cmp"
	"crypto/rand"
	"os"
	"reflect"
	"strings"

	"github.com/leaderlast/leaderlast/cluster"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Identify returns the ID of this member: configured if it is set, or otherwise the host name with a random suffix,
// which is saved in the journal. If the journal was copied from another member, Identify first clears that member's
// state. After an error, the ID is valid for this process only.
func Identify(started *guard.Started, backend Backend, configured string) (id string, err error) {
	draft := started.Journal.Now() // a copy of the journal
	storedFleet := draft.Fleet

	// Describe this machine.
	here := journal.Fleet{Name: storedFleet.Name, Place: binfile.Place(started.Program, configured)}
	if named, ok := backend.(interface{ Name() string }); ok {
		here.Name = cmp.Or(named.Name(), here.Name)
	}
	here.Host, _ = os.Hostname()
	if configured == "" {
		here.Member = randomID(here.Host) // used only if the journal has no ID that belongs to this machine
	}

	// Adopt assigns a journal to this machine. Try it on the draft first, so that an ordinary restart writes nothing.
	draft.Adopt(here)
	changed := !reflect.DeepEqual(draft.Fleet, storedFleet)

	// The change is saved only if the server knows the path of its binary, without which it cannot take a turn.
	if changed && started.Program.Path != "" {
		err = started.Journal.Note(func(j *journal.Journal) { j.Adopt(here) })
	}
	return cmp.Or(configured, draft.Fleet.Member), err
}

// randomID returns a new member ID: the first label of host, if that is valid in an ID, and a random suffix.
func randomID(host string) string {
	name, _, _ := strings.Cut(host, ".")
	if name == "" || cluster.MemberID(name).Check() != nil {
		name = "member"
	}
	return name + "-" + strings.ToLower(rand.Text()[:5])
}

// contested is the journal.Fleet.Place of a member that shares its ID with a running clone. It matches no machine, so
// the next start takes a new ID.
const contested = "contested"
