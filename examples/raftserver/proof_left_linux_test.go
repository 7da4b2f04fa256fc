package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// clean waits until every member has cleaned up its record, its archives and the files next to its binary.
func (f *fleet) clean() {
	f.t.Helper()
	ctx, cancel := f.ctx()
	defer cancel()
	for limit := time.Now().Add(20 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		var left []string
		for _, b := range f.boxes {
			if s, _, err := b.record(ctx, ""); err != nil || s.Status != "none" {
				left = append(left, fmt.Sprintf("%s: record %+v, %v", b.id, s, err))
			}
			left = append(left, b.leftovers()...)
		}
		if len(left) == 0 {
			return
		}
		if time.Now().After(limit) {
			f.t.Fatalf("this is left:\n%s\n%s", strings.Join(left, "\n"), f.story())
		}
	}
}

// leftovers returns the member's files that should not exist when nothing is staged.
func (b *box) leftovers() (left []string) {
	files, _ := os.ReadDir(b.dir)
	for _, file := range files {
		switch name := file.Name(); {
		case name == product, name == product+".log", name == "data", filepath.Ext(name) == ".pem", filepath.Ext(name) == ".crt", filepath.Ext(name) == ".key":
		case name == "."+product+".previous", name == "."+product+".upgrade.json":
			// The previous binary and the journal.
		case name == "."+product+".output", name == "."+product+".upgrade.json.spare": // until the observation ends
		case strings.HasPrefix(name, "."+product+".kept."): // a rollback target while members run different versions
		case name == "."+product+".damaged" && b.hasUnprovenSnapshot(name):
		default:
			left = append(left, b.id+": "+name)
		}
	}
	filepath.WalkDir(filepath.Join(b.dir, "data", "archives"), func(path string, d os.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			left = append(left, b.id+": archives/"+d.Name())
		}
		return nil
	})
	return left
}

// hasUnprovenSnapshot reports whether the member's damage file only records the snapshot trial of a cancelled run.
// A rollback would need that record, so it outlasts the run.
func (b *box) hasUnprovenSnapshot(file string) bool {
	var note struct {
		Suspect string
		Lasting bool
	}
	text, err := os.ReadFile(filepath.Join(b.dir, file))
	if err != nil || json.Unmarshal(text, &note) != nil {
		return false
	}
	return slices.Contains(b.f.cancelled, note.Suspect) && !note.Lasting
}
