package daemon_test

import (
	"context"
	"errors"
	"io/fs"
	"log"

	"github.com/leaderlast/leaderlast/upgrade/daemon"
)

// This middleware of a job queue reports each job, so that a release whose jobs fail is rolled back. In a fleet, it
// also keeps an outdated binary from running jobs.
func ExampleServer_Request() {
	self := daemon.New(daemon.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	if err := self.Boot(); err != nil {
		log.Fatal(err)
	}
	self.Started.Outdated() // so that "upgrade check" does not warn before the first job

	errSnooze := errors.New("run this job later") // with River: river.JobSnooze(5 * time.Second)
	errBadArguments := errors.New("the job has invalid arguments")

	middleware := func(ctx context.Context, kind string, work func(context.Context) error) error {
		if self.Started.Outdated() { // also true for a moment after each start of a fleet member
			return errSnooze
		}

		done := self.Request(kind)
		err := work(ctx)
		if errors.Is(err, errBadArguments) {
			done(fs.ErrInvalid) // the client's mistake does not count as a failure of the release
		} else {
			done(err)
		}
		return err
	}
	_ = middleware // install it in your job queue
}
