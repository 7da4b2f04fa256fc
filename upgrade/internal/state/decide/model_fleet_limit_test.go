package decide

import "github.com/leaderlast/leaderlast/tracking"

// tooOld reports whether a binary may not use the shared data. The minimum, if set, is always the new binary.
func (m *fleetModel) tooOld(w *fleetWorld, bin uint8) bool {
	return bin == oldBinary && m.run(w).Fleet.Oldest != ""
}

// changesLimit emits the events that change the minimum version: NoWayBack on any member, a commit, and a declaration
// that the schema is unchanged.
func (m *fleetModel) changesLimit(w fleetWorld, emit func(fleetEvent, fleetWorld)) {
	if w.budget.migrate+w.budget.commit+w.budget.declare == 0 {
		return
	}

	version := modelDigest[newBinary]
	for i, p := range w.m[:m.n] {
		if p.at != running {
			continue
		}
		v := m.view(m.look(&w, i, moment))
		try := eventEmitter(&w, i, emit)

		if shared := v.ShareIrreversible(); shared.Do == ActSwap && p.bin == newBinary {
			try("calls NoWayBack", &w.budget.migrate, func() { w.run = m.intern(shared.Run) })
		}

		// Only the leader serves the requests of operators here.
		if int(w.leader) != i {
			continue
		}

		if _, err := v.Committable(modelDigest[oldBinary]); err == nil && p.bin == newBinary {
			try("commits", &w.budget.commit, func() {
				r := v.Draft()
				r.Committed = modelNow
				r.Ran = []string{version}
				v.NoteCommit(&r, version)
				w.run = m.intern(r)
				w.committed = true
			})
		}

		if r, _ := v.DeclareUnchanged(version, "", tracking.Note{}); r != nil && w.budget.declare > 0 {
			next := w
			next.budget.declare--
			m.setRun(&next, i, fleetStep{run: m.intern(*r)})

			bad := m.judgeDeclaration(&w)
			emit(fleetEvent{who: i, what: "declares the schema unchanged", by: byOthers, bad: bad}, next)
		}
	}
}

// judgeDeclaration judges by F11 whether the minimum version may be lowered in w.
func (m *fleetModel) judgeDeclaration(w *fleetWorld) string {
	servesNewBinary := func(p server) bool {
		ready := p.at == running && !p.unready && m.reported(&p)
		return ready && p.bin == newBinary
	}

	if w.committed || w.count(-1, servesNewBinary) > 0 {
		return "F11: the limit falls after a commit, or while the new binary serves"
	}
	return ""
}
