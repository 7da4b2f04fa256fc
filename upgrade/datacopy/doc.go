// Package datacopy keeps a copy of a server's data for the version that may come back.
//
// A new version on trial serves, and may be no good in any way, so what it finds is copied
// before it opens it. The copy stays as long as the program from before is kept. If that comes
// back it keeps what it can read: clients were answered on that. If it cannot, it gets the
// copy, and what was written since is put aside. After the trial that takes the operator's word.
//
//	data := datacopy.New(datacopy.Config{Path: "kv.db", Version: version, Check: check})
//	if err := data.Prepare(started); err != nil { // of upgrade.Boot
//		return err
//	}
//	db, err := open("kv.db")
//	...
//	data.Attach(&config) // of upgrade.New
//
// With the packages httpserver and daemon it is their Config.Data. docs/data.md is the manual.
//
// It is for data that one process has to itself, small enough to be copied at a start. A
// file system that can share blocks (Btrfs, XFS) copies any size at once.
package datacopy
