package integrity

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"time"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// A damage records that this replica may differ from the others. It is stored in the file binfile.DamagePath.
type damage struct {
	Binary string `json:"program"` // digest of the binary that has caused it
	Text   string `json:"text"`    // a sentence that begins with the version of that binary

	Snapshotted bool `json:"snapshotted,omitempty"` // a snapshot may contain it
	Lasting     bool `json:"lasting,omitempty"`     // another binary has found that the damage persists

	// Suspect is set if no fault is known, but this version has taken a snapshot before it was proven. That counts as
	// damage only after a rollback.
	Suspect string `json:"suspect,omitempty"`

	// Rollback is Text without the version, if a rollback has caused the difference. Accepted is set once an operator has
	// accepted it.
	Rollback string `json:"rollback,omitempty"`
	Accepted bool   `json:"accepted,omitempty"`

	Following bool `json:"following,omitempty"` // it arose under an upgraded leader
	Leading   bool `json:"leading,omitempty"`   // it was found while this member led

	from      uint64 // see recordDamage
	unsaved   bool
	comparing bool // verifyRecovery has begun to decide by checksums
}

// loadDamage reads the file that marks this replica as damaged or suspect. An unreadable file counts as lasting damage.
func (m *Monitor) loadDamage() {
	s := m.c.Started
	if s.Program.Path == "" {
		return
	}
	data, err := os.ReadFile(binfile.DamagePath(s.Program))
	d := new(damage)
	if err == nil {
		err = json.Unmarshal(data, d)
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil || d.Text == "":
		m.damage = &damage{Text: "damage was noted earlier, but the note cannot be read", Lasting: true}
	case !d.Lasting && d.Suspect != "" && !rolledBack(s, d.Suspect):
		m.suspect = true
	default:
		m.damage = d
	}
}

// rolledBack reports whether s runs neither version nor the binary of a later upgrade.
func rolledBack(s *guard.Started, version string) bool {
	upgraded := onTrial(s) || s.Journal.Now().Analysis.Version == s.Identity.Version
	return s.Identity.Version != version && !upgraded
}

// save writes the note that this replica may be corrupt to disk, so that it survives a restart. It logs any error. The
// caller holds m.mu.
func (m *Monitor) save() { m.damage.unsaved = !m.write(m.damage) }

// write stores d in the damage file, and reports whether it did. It logs any error.
func (m *Monitor) write(d *damage) bool {
	data, err := json.Marshal(d)
	if err == nil {
		err = durable.WriteFile(binfile.DamagePath(m.c.Started.Program), append(data, '\n'), 0o600)
	}
	if err != nil {
		m.c.Log.Error("cannot record that this replica may be damaged, so a restart forgets that", "error", err)
	}
	return err == nil
}

// causedDamage reports whether the running binary has damaged the replica. m.mu is held.
func (m *Monitor) causedDamage() bool {
	return m.damage != nil && m.damage.Binary == m.binary && m.binary != ""
}

// recordDamage durably marks the replica as damaged by the running binary, unless it is already marked. from is the
// number of the first suspect log entry among those that this process has rejected, or 0 if the damage may have begun
// at any time. It determines whether a snapshot may already contain the damage.
func (m *Monitor) recordDamage(text string, from uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	sameRollback := m.causedDamage() && m.restored
	if m.damage != nil && (!m.damage.Accepted || sameRollback) {
		return
	}
	m.damage = &damage{
		Binary: m.binary, Text: m.c.Started.Identity.Version + " " + text,
		from: from, Following: m.following || m.mixed != "", Snapshotted: m.observer.Snapshotted(from),
	}
	if m.restored {
		m.damage.Rollback = text
		m.damage.Accepted = m.accepted
	}
	m.damage.Leading = m.leads && !m.restored && !m.damage.Following
	m.c.Log.Warn("this replica differs from the others", "which", m.damage.Text)
	m.save()
	m.c.Wake()
}

// notePersisted is called with the result of each Persist. Replaying the log cannot repair what a snapshot contains, so
// it records one that follows damage, and one of an unproven binary.
func (m *Monitor) notePersisted(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.persistErr = err
	switch d, version := m.damage, m.c.Started.Identity.Version; {
	case err != nil:
	case m.causedDamage() && !d.Snapshotted && m.observer.Snapshotted(d.from):
		d.Snapshotted = true
		m.save()
	case d == nil && m.unproven && !m.suspect:
		m.suspect = m.write(&damage{Binary: m.binary, Suspect: version, Snapshotted: true,
			Text: version + " took a snapshot before it was rolled back, so the state may keep its faults"})
	}
}

// clearSuspicion removes the record of a snapshot that an unproven binary has taken. The caller holds m.mu.
func (m *Monitor) clearSuspicion() {
	if m.suspect && m.damage == nil {
		_, err := binfile.ClearDamage(m.c.Started.Program)
		m.suspect = err != nil
	}
}

// Damaged returns why this member's replica may differ from the others, or "" if no damage is known.
func (m *Monitor) Damaged() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	d := m.damage
	if d == nil {
		return ""
	}
	if _, err := os.Lstat(binfile.DamagePath(m.c.Started.Program)); errors.Is(err, fs.ErrNotExist) && !d.unsaved {
		m.damage = nil // an operator has removed it
		return ""
	}
	switch {
	case d.Accepted:
		return ""
	case d.Lasting, d.Snapshotted, m.observer == nil, !m.observer.Rebuilt() && !m.causedDamage():
		if d.comparing && !d.Lasting {
			return d.Text + "; a checksum may still clear it"
		}
		return d.Text
	case m.causedDamage():
		return d.Text + "; another binary may still heal it from the log"
	}
	return "" // this process rebuilds the state from the log, and verifyRecovery checks it
}

// DamagedAsLeader reports whether the running binary has damaged this replica while it led. It might do the same to
// any other leader.
func (m *Monitor) DamagedAsLeader() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.causedDamage() && m.damage.Leading
}

// recoveryWait limits AwaitRecovery. A longer replay must not keep the member from its turn.
const recoveryWait = 3 * time.Second

// AwaitRecovery waits briefly until Run has checked the damage that this process found at its start. A run that ended
// before that would advise the repair of a healed replica.
func (m *Monitor) AwaitRecovery(ctx context.Context) {
	if m.Checksums() && m.Damaged() != "" {
		select {
		case <-m.verified:
		case <-time.After(recoveryWait):
		case <-ctx.Done():
		}
	}
}

// verifyRecovery waits until this member has caught up, and then checks whether the damage that another binary did to
// the replica is gone. It removes the damage file if so, and otherwise marks the damage as lasting.
func (m *Monitor) verifyRecovery(ctx context.Context) {
	defer close(m.verified)
	running, err := m.c.Started.Program.Digest(ctx)
	m.mu.Lock()
	found := m.damage
	undecided := found != nil && !found.Lasting && !found.Accepted
	due := undecided && err == nil && found.Binary != string(running)
	if due {
		found.comparing = m.sums.Checksums()
	}
	m.mu.Unlock()
	if !due {
		return
	}
	m.catchUp(ctx)
	var c comparison
	if m.sums.Checksums() {
		c, _ = m.compareWithRetries(ctx, func(r peer.Reply) bool { return r.Version != found.Suspect }) // on error, the snapshots decide
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	defer m.c.Wake()
	switch {
	case ctx.Err() != nil, m.damage != found:
	case len(c.equal) > 0, len(c.other) == 0 && m.observer.Rebuilt() && !found.Snapshotted:
		m.c.Log.Info("this replica was rebuilt from the log, and is no longer damaged", "was", found.Text)
		m.clearDamage()
	default:
		m.c.Log.Error("this replica is damaged, and needs a repair", "which", found.Text)
		found.Lasting = true
		m.save()
	}
}

// clearDamage forgets the damage, and removes its file. The caller holds m.mu.
func (m *Monitor) clearDamage() {
	if _, err := binfile.ClearDamage(m.c.Started.Program); err != nil {
		m.c.Log.Warn("cannot remove the note about the damage", "error", err)
	}
	m.damage = nil
}
