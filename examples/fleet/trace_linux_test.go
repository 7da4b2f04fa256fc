package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// swaps returns the members' successful writes of the run, in order, and the number that lost a conflict.
func (f *fleet) swaps() (won []swap, lost int) {
	f.t.Helper()
	for _, m := range f.members {
		text, err := os.ReadFile(filepath.Join(m.dir, traceFile))
		if !errors.Is(err, fs.ErrNotExist) {
			check(f.t, err)
		}
		for line := range bytes.Lines(text[:bytes.LastIndexByte(text, '\n')+1]) { // the last one may be half written
			var s swap
			if check(f.t, json.Unmarshal(line, &s)); s.Lost {
				lost++
			} else {
				won = append(won, s)
			}
		}
	}
	slices.SortFunc(won, func(a, b swap) int { return cmp.Compare(a.Rev, b.Rev) })
	return won, lost
}
