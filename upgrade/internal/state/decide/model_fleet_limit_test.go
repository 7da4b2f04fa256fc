package decide

import "github.com/leaderlast/leaderlast/tracking"

// tooOld reports whether a binary may not use the shared data. The minimum, if set, is always the new binary.
func (m *fleetModel) tooOld(w *fleetWorld, bin uint8) bool {
	return bin == oldBinary && m.run(w).Fleet.Oldest != ""
}

// changesLimit emits the events that change the minimum version: NoWayBack on any member, a commit, and a declaration
// that the schema is unchanged.
func (m *fleetModel) changesLimit(w fleetWorld, emit func(fleetEvent, fleetWorld)) {
	b := w.budget
	version := modelDigest[newBinary]
	for i, p := range w.m[:m.n] {
		if p.at != running || b.migrate+b.commit+b.declare == 0 {
			continue
		}
		v, leads, try := m.view(m.look(&w, i, moment)), int(w.leader) == i, eventEmitter(&w, i, emit)
		shared := v.ShareIrreversible()
		try(envChange{"calls NoWayBack", p.bin == newBinary && shared.Do == ActSwap, &w.budget.migrate}, func() {
			w.run = m.intern(shared.Run)
		})
		_, err := v.Committable(modelDigest[oldBinary])
		try(envChange{"commits", leads && p.bin == newBinary && err == nil, &w.budget.commit}, func() {
			r := v.Draft()
			r.Committed = modelNow
			r.Ran = []string{version}
			v.NoteCommit(&r, version)
			w.run = m.intern(r)
			w.committed = true
		})
		if r, _ := v.DeclareUnchanged(version, "", tracking.Note{}); r != nil && leads && b.declare > 0 {
			next := w
			e := fleetEvent{who: i, what: "declares the schema unchanged", by: byOthers}
			next.budget.declare--
			m.setRun(&next, i, fleetStep{run: m.intern(*r)})
			serves := func(p server) bool { return p.at == running && p.bin == newBinary && !p.unready && m.reported(&p) }
			if w.committed || w.count(-1, serves) > 0 {
				e.bad = "F11: the limit falls after a commit, or while the new binary serves"
			}
			emit(e, next)
		}
	}
}
