package daemon_test

import (
	"context"
	"log"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/daemon"
)

// A worker needs no socket. Its stop function takes no new jobs, and waits for the running ones.
func Example_worker() {
	self := daemon.New(daemon.Config{Product: "app", Version: version, Keys: []string{"release.pub"}})
	if err := self.Boot(); err != nil {
		log.Fatal(err)
	}

	// Open the job database here, and register it with OnStop, so that it closes after the worker has stopped.
	var client jobClient

	addWorker(self, client)
	if err := self.Run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

// A jobClient stands for the client of your job queue. These are the methods of River's client.
type jobClient interface {
	Start(context.Context) error // does not block
	Stop(context.Context) error
	Stopped() <-chan struct{}
}

func addWorker(self *daemon.Server, client jobClient) {
	// Both limits must exceed the longest job, and so must your supervisor's stop timeout.
	self.Upgrade.StopTimeout = 5 * time.Minute
	self.ShutdownTimeout = 5 * time.Minute

	serve := func() error {
		// Cancelling this context would abort the jobs.
		if err := client.Start(context.Background()); err != nil {
			return err
		}
		<-client.Stopped()
		return nil
	}
	self.Add(serve, client.Stop)
}
