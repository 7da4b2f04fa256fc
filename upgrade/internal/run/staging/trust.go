package staging

import (
	"cmp"
	"slices"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/tracking"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/journal"
)

// Trust says which releases this machine accepts.
type Trust struct {
	Configured archive.Policy // by the application, for one platform
	Journal    *journal.Store // has what the machine has learned: the floor and the latch

	OnDisk func() []string // the versions of the running and the kept binaries; nil outside a fleet
}

// Policy returns what this machine accepts now.
func (t Trust) Policy() archive.Policy {
	p, j := t.Configured, t.Journal.Now()
	p.Floor, p.AllowUnsigned = j.Floor, p.AllowUnsigned && !j.Signed
	return p
}

// ProgramIn returns the binary that r has for this machine; zero if it has none.
func (t Trust) ProgramIn(r archive.Release) archive.File {
	p := t.Configured
	f, _ := r.Program(p.Platforms[0], append([]string{p.Program}, p.Names...)...)
	return f
}

// NotAccepted begins what a member reports of a release that it refuses.
const NotAccepted = "rejects the release: "

// maxRunAge is for how long a member that comes late judges a release by the time at which the run
// began. There has to be a limit: whoever can write the record can say that of any run.
const maxRunAge = 24 * time.Hour

// Admit returns a refusal if this machine does not install rel in the run r. It is asked again when
// a run begins: the release may have expired since its upload, or the floor may have risen.
func (t Trust) Admit(r tracking.Run, rel archive.Verified) error {
	p := t.Policy()
	age := time.Since(r.Started)
	if touched := r.Status == tracking.Working && r.LastMember != ""; touched && age > 0 && age < maxRunAge {
		p.Now = r.Started
	}
	if t.liftsFloor(r) {
		if err := t.AdmitOlder(rel.Release()); err != nil {
			return RefuseArchive(err)
		}
		p.Floor = 0
	}
	if err := p.Admit(rel.Release()); err != nil {
		return RefuseArchive(err)
	}
	return nil
}

// Revoked returns the keys that signed the previous binary and are no longer trusted, if its release
// would be refused for that today. A rollback to it stays possible, since it may be the only way to
// have service, but the operator has to know.
func (t Trust) Revoked() []string {
	j := t.Journal.Now()
	target := j.Target()
	if target == nil {
		return nil
	}
	signers := j.SignedBy(target.Old)
	revoked := slices.DeleteFunc(slices.Clone(signers), func(id string) bool {
		return slices.ContainsFunc(t.Configured.Keys, func(k archive.PublicKey) bool { return k.ID() == id })
	})
	if len(signers)-len(revoked) >= max(1, t.Configured.Threshold) ||
		len(t.signersOf(target.Old, j.SignedHead(target.Old))) > 0 {
		return nil
	}
	return revoked
}

// maxArchive is how many bytes an archive may have.
func (t Trust) maxArchive() int64 { return cmp.Or(t.Configured.MaxSize, archive.DefaultMaxSize) }
