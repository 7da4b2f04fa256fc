// Package datacopy copies a server's data before an upgrade, so that a rollback finds data that it can read.
//
// A new version serves clients during its trial and may damage or migrate the data, so the data is copied before that
// version opens it. The copy is kept as long as the previous binary. After a rollback, the previous version keeps the
// current data if a hook confirms that it can read it, so that no write is lost. Otherwise the copy is restored and the
// newer data is set aside. Once the trial is over, that happens only at the operator's request.
//
// With packages httpserver and daemon, set their Config.Data. With manual wiring:
//
//	data := datacopy.New(datacopy.Config{Path: "kv.db", Version: version, Check: check})
//	if err := data.Prepare(started); err != nil { // started is the result of upgrade.Boot
//		return err
//	}
//	db, err := open("kv.db")
//	...
//	data.Attach(&config) // before upgrade.New(config)
//
// Use this package for data that only one process uses, and that is small enough to copy at startup. On a file system
// that shares blocks (Btrfs, XFS), a copy of any size is immediate. See docs/reference/data.md.
package datacopy
