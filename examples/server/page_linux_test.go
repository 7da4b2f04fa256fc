package main

import (
	"os/exec"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/browsertest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// A release hangs. The page reports that although the server does not respond. Its suggested command works, and the
// page then shows the failure.
func TestPageOfAHang(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	k := startKVD(t, kvdConfig{args: []string{"--confirm-timeout", "10m"},
		prepare: func(k *kvd, cmd *exec.Cmd) { cmd.Env = k.marked() }}) // another process serves in the end
	b, archive := openPage(t, k)
	b.Drop("Drop a signed archive here, or choose a file", archive(build{version: "1.1.0", fault: faults.Hangs}, 2))
	b.AwaitText("What to expect")
	b.Click("Start")
	b.AwaitText("The server is not responding after its restart into 1.1.0", "upgrade put-back")
	if b.SaveScreenshot("server-hangs"); b.Tone() != "waits" {
		t.Errorf("the tone is %s", b.Tone())
	}
	pasted := exec.Command("/bin/sh", "-c", browsertest.Eval[string](b, "document.querySelector('#advice code').textContent")+" --yes")
	pasted.Dir, pasted.Env = t.TempDir(), []string{}
	if out, err := pasted.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", pasted, err, out)
	}
	b.AwaitText("The upgrade to 1.1.0 has failed", "The server runs 1.0.0")
	b.SaveScreenshot("server-failed")
}

// A release has changed the format of the data. The dialog of the rollback leads to the copy, and names its price.
func TestPageRollsBackWithTheCopy(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	t.Parallel()
	k := startKVD(t, kvdConfig{})
	client := &deployment{kvd: k}
	client.put("color", "blue")
	b, archive := openPage(t, k)
	b.Size(1280, 800, false)
	b.Choose("Upload a release", archive(build{version: "1.1.0", format: "2"}, 2))
	b.Click("Start")
	b.AwaitText("The upgrade to 1.1.0 has finished")
	client.put("color", "green")
	k.http.CloseIdleConnections()

	// The server suggests the copy, or refuses the rollback without it, depending on what it has learnt so far.
	b.Click("Roll back")
	b.AwaitText("Restore the copy of the data")
	if !browsertest.Eval[bool](b, "form.elements.restore_data.checked") {
		b.Tick("Restore the copy of the data")
	}
	b.Await("$('means').innerText.includes('set aside')")
	b.Type("#word", "1.0.0")
	b.SaveScreenshot("server-restore-data")
	b.Click("Roll back")
	b.AwaitText("The server runs 1.0.0")
	if got := client.get("color"); got != "blue" {
		t.Errorf("the color is %q after the rollback", got)
	}
}
