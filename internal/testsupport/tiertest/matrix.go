package tiertest

import (
	"slices"
	"testing"
)

// A Matrix runs the subtests of a test that has many cases. Only the proof tier runs all of them.
type Matrix struct {
	t      *testing.T
	early  []string // the cases that run before a merge
	listed []string // the cases that Run was called with
}

// NewMatrix returns a Matrix that runs the named cases in every tier that runs t. The test fails if one of the names
// is never passed to Run, so a renamed case does not silently leave CI.
func NewMatrix(t *testing.T, names ...string) *Matrix {
	m := &Matrix{t: t, early: names}
	t.Cleanup(func() {
		if missing := m.missing(); len(missing) > 0 && !t.Failed() && !t.Skipped() {
			t.Errorf("the matrix has no case %q; its cases are %q", missing, m.listed)
		}
	})
	return m
}

// Run is like [testing.T.Run], but omits a case that the selected tier does not run.
func (m *Matrix) Run(name string, test func(t *testing.T)) {
	m.t.Helper()
	if m.selects(m.t, name) {
		m.t.Run(name, test)
	}
}

func (m *Matrix) selects(t testing.TB, name string) bool {
	m.listed = append(m.listed, name)
	return slices.Contains(m.early, name) || Runs(t, Proof)
}

func (m *Matrix) missing() []string {
	return slices.DeleteFunc(slices.Clone(m.early), func(name string) bool { return slices.Contains(m.listed, name) })
}
