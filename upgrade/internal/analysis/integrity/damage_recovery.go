package integrity

import (
	"context"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/member/peer"
)

// recoveryWait limits AwaitRecovery. A longer replay must not keep the member from its turn.
const recoveryWait = 3 * time.Second

// AwaitRecovery waits briefly until Run has checked the damage that this process found at its start. A run that ended
// before that would advise the repair of a healed replica.
func (m *Monitor) AwaitRecovery(ctx context.Context) {
	if !m.Checksums() || m.Damaged() == "" {
		return
	}

	select {
	case <-m.verified:
	case <-time.After(recoveryWait):
	case <-ctx.Done():
	}
}

// verifyRecovery waits until this member has caught up, and then checks whether the damage that another binary did to
// the replica is gone. It removes the damage file if so, and otherwise marks the damage as lasting.
func (m *Monitor) verifyRecovery(ctx context.Context) {
	defer close(m.verified)
	inherited := m.beginRecoveryCheck(ctx)
	if inherited == nil {
		return
	}
	m.catchUp(ctx)

	// Checksums are optional evidence, so an error in comparing them is ignored. The snapshots can still decide.
	var checksums comparison
	if m.sums.Checksums() {
		// Members that run the suspect version are left out, since it may have made the same mistake there.
		notSuspect := func(reply peer.Reply) bool { return reply.Version != inherited.Suspect }
		checksums, _ = m.compareWithRetries(ctx, notSuspect)
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	defer m.c.Wake()
	if ctx.Err() != nil || m.damage != inherited {
		return // the check was cut short, or the damage was cleared or replaced meanwhile
	}

	if m.hasHealed(inherited, checksums) {
		m.c.Log.Info("this replica was rebuilt from the log, and is no longer damaged", "was", inherited.Text)
		m.clearDamage()
		return
	}

	m.c.Log.Error("this replica is damaged, and needs a repair", "which", inherited.Text)
	inherited.Lasting = true
	m.save()
}

// hasHealed reports whether the inherited damage is gone. An equal checksum of another member proves that. Without one,
// it suffices that the state was rebuilt from an undamaged snapshot and no checksum differs.
func (m *Monitor) hasHealed(inherited *damage, checksums comparison) bool {
	rebuiltFromGoodSnapshot := m.observer.Rebuilt() && !inherited.Snapshotted
	if len(checksums.equal) > 0 {
		return true
	}
	return rebuiltFromGoodSnapshot && len(checksums.different) == 0
}

// beginRecoveryCheck returns the damage that verifyRecovery must decide on, or nil if there is none. It notes in the
// damage whether checksums will decide.
func (m *Monitor) beginRecoveryCheck(ctx context.Context) *damage {
	running, err := m.c.Started.Program.Digest(ctx)
	if err != nil {
		return nil
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	known := m.damage
	if known == nil || known.Lasting || known.Accepted {
		return nil
	}
	if known.Binary == string(running) { // only another binary can heal it
		return nil
	}

	known.comparing = m.sums.Checksums()
	return known
}
