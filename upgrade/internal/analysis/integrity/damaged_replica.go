package integrity

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"

	"github.com/leaderlast/leaderlast/internal/durable"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/guard"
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

// unknownEntry is the first suspect log entry of damage that may have begun at any time.
const unknownEntry = 0

// loadDamage reads the file that marks this replica as damaged or suspect. An unreadable file counts as lasting damage.
func (m *Monitor) loadDamage() {
	started := m.c.Started
	if started.Program.Path == "" {
		return
	}

	noted, err := readDamage(binfile.DamagePath(started.Program))
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err != nil || noted.Text == "" {
		m.damage = &damage{Text: "damage was noted earlier, but the note cannot be read", Lasting: true}
		return
	}

	// The snapshot of an unproven version counts as damage only after a rollback.
	onlySuspect := noted.Suspect != "" && !noted.Lasting
	if onlySuspect && !rolledBack(started, noted.Suspect) {
		m.suspect = true
		return
	}
	m.damage = noted
}

// readDamage decodes the damage file at path.
func readDamage(path string) (*damage, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	noted := new(damage)
	if err := json.Unmarshal(data, noted); err != nil {
		return nil, err
	}
	return noted, nil
}

// rolledBack reports whether s runs neither version nor the binary of a later upgrade.
func rolledBack(s *guard.Started, version string) bool {
	upgraded := onTrial(s) || s.Journal.Now().Analysis.Version == s.Identity.Version
	return s.Identity.Version != version && !upgraded
}

// save writes the note that this replica may be corrupt to disk, so that it survives a restart. It logs any error. The
// caller holds m.mu.
func (m *Monitor) save() {
	saved := m.write(m.damage)
	m.damage.unsaved = !saved
}

// write stores d in the damage file, and reports whether it did. It logs any error.
func (m *Monitor) write(d *damage) bool {
	data, err := json.Marshal(d)
	if err == nil {
		err = durable.WriteFile(binfile.DamagePath(m.c.Started.Program), append(data, '\n'), 0o600)
	}
	if err != nil {
		m.c.Log.Error("cannot record that this replica may be damaged, so a restart forgets that", "error", err)
		return false
	}
	return true
}

// causedDamage reports whether the running binary has damaged the replica. m.mu is held.
func (m *Monitor) causedDamage() bool {
	return m.damage != nil && m.damage.Binary == m.binary && m.binary != ""
}

// recordDamage durably marks the replica as damaged by the running binary, unless it is already marked. from identifies
// the first suspect log entry, by its number in this process's count of rejected entries. It may be unknownEntry.
func (m *Monitor) recordDamage(text string, from uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if m.keepsKnownDamage() {
		return
	}

	// An old binary may mishandle what an upgraded leader writes. It is exposed to that while it follows one, and after
	// an unfinished upgrade has left it behind (m.mixed).
	underUpgradedLeader := m.following || m.mixed != ""

	// Leading blames this binary's work as leader, unless a rollback or an upgraded leader explains the damage.
	m.damage = &damage{
		Binary:      m.binary,
		Text:        m.c.Started.Identity.Version + " " + text,
		Snapshotted: m.observer.Snapshotted(from), // a snapshot since the suspect entry may contain the damage
		Following:   underUpgradedLeader,
		Leading:     m.leads && !m.restored && !underUpgradedLeader,
		from:        from,
	}
	if m.restored { // a rollback has caused the difference, which an operator may have accepted in advance
		m.damage.Rollback = text
		m.damage.Accepted = m.accepted
	}

	m.c.Log.Warn("this replica differs from the others", "which", m.damage.Text)
	m.save()
	m.c.Wake()
}

// keepsKnownDamage reports whether the replica has a mark that new damage must not replace. A mark may be replaced only
// if an operator has accepted it, and it is not from the current rollback. The caller holds m.mu.
func (m *Monitor) keepsKnownDamage() bool {
	if m.damage == nil {
		return false
	}
	fromCurrentRollback := m.causedDamage() && m.restored
	return !m.damage.Accepted || fromCurrentRollback
}

// notePersisted is called with the result of each Persist, which writes a snapshot. If the snapshot may contain a wrong
// state, notePersisted records that in the damage file, because replaying the log can then no longer repair the state.
func (m *Monitor) notePersisted(err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.persistErr = err
	if err != nil {
		return
	}

	if m.causedDamage() {
		// The known damage is now in a snapshot, if one was taken since the first suspect log entry.
		if !m.damage.Snapshotted && m.observer.Snapshotted(m.damage.from) {
			m.damage.Snapshotted = true
			m.save()
		}
		return
	}

	if m.damage == nil && m.unproven {
		m.markSnapshotSuspect()
	}
}

// markSnapshotSuspect records, only once, that this binary has taken a snapshot before it has run on all members. After
// a rollback, the previous binary must report that, even if no damage is known. The caller holds m.mu.
func (m *Monitor) markSnapshotSuspect() {
	if m.suspect {
		return
	}
	version := m.c.Started.Identity.Version
	m.suspect = m.write(&damage{
		Binary:      m.binary,
		Text:        version + " took a snapshot before it was rolled back, so the state may keep its faults",
		Snapshotted: true,
		Suspect:     version,
	})
}

// clearSuspicion removes the record of a snapshot that an unproven binary has taken. The caller holds m.mu.
func (m *Monitor) clearSuspicion() {
	if !m.suspect || m.damage != nil {
		return
	}

	// On error, the next call tries again.
	if _, err := binfile.ClearDamage(m.c.Started.Program); err == nil {
		m.suspect = false
	}
}

// Damaged returns why this member's replica may differ from the others, or "" if no damage is known.
func (m *Monitor) Damaged() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.damage
	if known == nil {
		return ""
	}

	// An operator clears the damage by removing its file, so the copy in memory is then dropped too.
	_, err := os.Lstat(binfile.DamagePath(m.c.Started.Program))
	removedByOperator := errors.Is(err, fs.ErrNotExist) && !known.unsaved
	if removedByOperator {
		m.damage = nil
		return ""
	}

	if known.Accepted {
		return ""
	}
	if known.Lasting {
		return known.Text
	}
	return m.describeHealableDamage(known)
}

// describeHealableDamage returns the text of damage that has not been found to be lasting, and says what may still
// remove it. It returns "" if this process is already healing the damage. The caller holds m.mu.
func (m *Monitor) describeHealableDamage(known *damage) string {
	// A replay of the log can heal damage that no snapshot contains.
	if !known.Snapshotted && m.observer != nil {
		if m.causedDamage() {
			return known.Text + "; another binary may still heal it from the log"
		}
		if m.observer.Rebuilt() { // this process rebuilds the state from the log, and verifyRecovery checks it
			return ""
		}
	}

	if known.comparing {
		return known.Text + "; a checksum may still clear it"
	}
	return known.Text
}

// DamagedAsLeader reports whether the running binary has damaged this replica while it led. It might do the same to
// any other leader.
func (m *Monitor) DamagedAsLeader() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.causedDamage() && m.damage.Leading
}

// clearDamage forgets the damage, and removes its file. The caller holds m.mu.
func (m *Monitor) clearDamage() {
	if _, err := binfile.ClearDamage(m.c.Started.Program); err != nil {
		m.c.Log.Warn("cannot remove the note about the damage", "error", err)
	}
	m.damage = nil
}
