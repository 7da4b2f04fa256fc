package journal

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
)

// loadStored loads a journal file with the content stored.
func loadStored(t *testing.T, stored string) (Journal, binfile.Program) {
	t.Helper()
	binary := binfile.Program{Path: filepath.Join(t.TempDir(), "server")}
	if err := os.WriteFile(binfile.DefaultJournalPath(binary), []byte(stored), 0o600); err != nil {
		t.Fatal(err)
	}

	j, err := Load(binary)
	if err != nil {
		t.Fatal(err)
	}
	return j, binary
}

// storedFailure returns a journal in which library version 0.4.0 has recorded a failure with the message why.
func storedFailure(why string) string {
	quoted, _ := json.Marshal(why)
	return `{"phase":"returning","run":"r2","why":` + string(quoted) +
		`,"setback":{"version":"2.0.0","run":"r1","at":"2026-01-02T03:04:05Z","why":` + string(quoted) + `}}`
}

func TestStoredMessageGivesTheCause(t *testing.T) {
	causes := map[string]Cause{
		"":                                                                   "",
		"crashed 5 times in its bake time":                                   CauseCrashes,
		"exited 3 times in its trial":                                        CauseStartLimit,
		"died before it became ready":                                        CauseDied,
		"did not become ready within 1m0s":                                   CauseUnready,
		"refuses the data: bad header":                                       CauseOther,
		"was ended at the machine by root":                                   CauseOperator,
		"is not ready: no licence, 1m0s after its start":                     CauseUnready,
		"did not stay healthy for 10s within 1m0s after its start":           CauseUnready,
		"was unhealthy for a total of 1m0s during its trial":                 CauseUnready,
		"failed after it was accepted, and was ended at the machine by root": CauseOperator,
	}
	for why, want := range causes {
		j, _ := loadStored(t, storedFailure(why))

		if j.Cause != want || j.Setback.Cause != want {
			t.Errorf("%q: cause %q, and %q in the setback, want %q", why, j.Cause, j.Setback.Cause, want)
		}
	}
}

// A restored binary with library version 0.7.0 refuses the data in a message alone.
func TestStoredMessageShowsRefusedData(t *testing.T) {
	refuses := map[string]bool{
		"refuses the data: bad header":       true,
		"cannot read the data: bad header":   true,
		"is not ready: cannot read the data": false,
	}
	for why, want := range refuses {
		if j, _ := loadStored(t, storedFailure(why)); j.RefusesData != want {
			t.Errorf("%q: RefusesData is %v, want %v", why, j.RefusesData, want)
		}
	}
}

func TestStoredMessageGivesTheReadyError(t *testing.T) {
	const moreTime = " (if it is only slow, raise the server's confirm timeout)"
	readyErr := errors.New("no database, retrying")
	tests := map[string]bool{
		"is not ready: no database, retrying":                                                    true,
		"is not ready: no database, retrying, 1m0s after its start" + moreTime:                   true,
		"is not ready: no database, retrying, 1m0s after it was last healthy" + moreTime:         true,
		"was stopped 9s after its start, and is not ready: no database, retrying (1.0 took 5ms)": true,
		"is not ready: no licence, 1m0s after its start" + moreTime:                              false,
	}
	for why, want := range tests {
		j, _ := loadStored(t, storedFailure(why))

		if got := j.Setback.HadReadyError(readyErr); got != want {
			t.Errorf("%q: HadReadyError(%q) = %v, want %v", why, readyErr, got, want)
		}
	}
}

// Library version 0.1.0 has begun a trial.
func TestStoredGuardWithArguments(t *testing.T) {
	j, _ := loadStored(t, `{"phase":"replacing","run":"r1","guard":{"limit":3,"lasts":60000000000,`+
		`"confirm":300000000000,"min_healthy":10000000000,"companions":["plugin"],"args":["kvd","serve","-v"]}}`)

	if !j.Guard.OfServer([]string{"kvd", "serve", "-v"}) {
		t.Error("the server is not recognized")
	}
	if j.Guard.OfServer([]string{"kvd", "serve"}) {
		t.Error("another command is taken for the server")
	}
	if j.Guard.Longest != time.Hour {
		t.Errorf("Longest = %v, want 1h", j.Guard.Longest)
	}
	if want := []string{"plugin"}; !slices.Equal(j.Companions, want) {
		t.Errorf("Companions = %q, want %q", j.Companions, want)
	}
}

// Library version 0.3.0 has finished a turn.
func TestStoredLastGuard(t *testing.T) {
	j, _ := loadStored(t, `{"phase":"","last_guard":{"limit":3,"lasts":60000000000,"confirm":300000000000,`+
		`"min_healthy":10000000000,"companions":["plugin"],"args_sum":"00:11"},"floor":7}`)

	if j.LastGuard.Longest != time.Hour {
		t.Errorf("Longest = %v, want 1h", j.LastGuard.Longest)
	}
	if want := []string{"plugin"}; !slices.Equal(j.Companions, want) {
		t.Errorf("Companions = %q, want %q", j.Companions, want)
	}
}

// A failed trial restores a binary of library version 0.6.0, which must find everything that it has stored.
func TestRollbackKeepsWhatWasStored(t *testing.T) {
	const stored = `{"run":"r1","attempt":1,"old":"sha256:01","new":"sha256:02","old_version":"1.0.0",` +
		`"new_version":"2.0.0","counter":2,"new_signed":true,"trouble":"` + ManualInstall + `","admitted":true,` +
		`"was_ready":true,"guard":{"limit":3,"lasts":60000000000,"confirm":300000000000,"min_healthy":10000000000,` +
		`"longest":7200000000000,"companions":["plugin"],"args_sum":"00:11","dir":"Lw==","umask":18,"took":5},` +
		`"predecessor":{"passed":["keys"]},"keeps_copies":true,"companions":["plugin","former"],"floor":1,` +
		`"signed":true,`
	j, binary := loadStored(t, stored+`"phase":"replacing"}`)

	j.BeginReturn(CauseOther.Failure("was refused"))
	if err := j.Save(binary); err != nil {
		t.Fatal(err)
	}

	written, err := os.ReadFile(binfile.JournalPath(binary))
	if err != nil {
		t.Fatal(err)
	}
	expected := stored + `"phase":"returning","why":"was refused","cause":"other"}`
	var got, want map[string]any
	if err := errors.Join(json.Unmarshal(written, &got), json.Unmarshal([]byte(expected), &want)); err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("written:\n%v\nwant:\n%v", got, want)
	}
}
