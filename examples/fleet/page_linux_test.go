package main

import (
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// Using only the web page, an operator uploads a release and sees its canary fail, with no other member changed. The
// next release succeeds in waves. The fleet has 21 members, the fewest for which the page shows a summary.
func TestPageOfAFailedCanary(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	long(t)
	settings := quick
	settings.Token, settings.Heartbeat = "token-of-the-test", 0
	f := newFleet(t, sharedPostgres(t).URL(), settings)
	for i := range 21 {
		m := f.machine(v0)
		m.zone = []string{"east", "north", "west"}[i%3]
		m.inject(dies, v1)
		m.start()
	}
	f.settled(v0, f.members...)
	b := browsertest.Start(t, browsertest.Config{Patience: patience})
	b.Size(1200, 640, false)
	b.Open("http://" + f.members[20].addr + "/api/v3/system/upgrade/")
	b.Type("#secret", settings.Token)
	b.Click("Log in")
	b.AwaitText("21 of 21 members are serving", "All members run "+v0)
	start := func() {
		b.AwaitText("21 members, in waves of 1, 3, ")
		b.SaveScreenshot("fleet-plan")
		b.Click("Start")
	}

	b.Choose("Upload a release", builds.Archive(t, v1))
	b.Type("[name=waves]", "1,3,25%")
	start()
	b.AwaitText("The upgrade to "+v1+" has failed on m", "a canary", "All members run "+v0, "failed: 1", "0 of 7 on "+v1)
	b.AwaitText("The last output of "+v1+" on m", dies.file(v1))
	if b.SaveScreenshot("fleet-canary"); b.Tone() != "waits" || b.Buttons()[0] != "Upload a release" {
		t.Errorf("the tone is %s, with the buttons %q", b.Tone(), b.Buttons())
	}
	touched := 0
	for _, m := range f.members {
		touched += min(1, m.logged(dies.file(v1)))
	}
	if touched != 1 {
		t.Errorf("%d members have started %s", touched, v1)
	}

	// The suggested step repeats the waves of the failed run.
	b.Choose("Upload a release", builds.Archive(t, nth(2)))
	start()
	b.AwaitText("The upgrade to "+nth(2)+" has finished", "21 of 21 members done")
	if errors := b.Errors(); len(errors) > 0 {
		t.Errorf("the console says %q", errors)
	}
}
