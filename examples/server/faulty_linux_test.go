package main

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade"
)

// A faultCase describes a faulty release and its expected symptoms.
type faultCase struct {
	fault  faults.Kind
	format string // data format of the new version; 1 if ""
	flags  []string
	ends   []int  // exit status of each counted start; none if the guard stops it
	why    string // regular expression for the reason of the rollback
	unused bool   // never accepts connections
}

const (
	late  = `did not become ready within 10s`
	never = `is not ready: this version was spoilt`
	lies  = `reports version "1\.1\.0-other", not "1\.1\.0"`
	poor  = `runs without cap_net_bind_service,cap_net_raw,cap_setfcap, which the previous binary had`
)

// faultCases are the rows of the matrix. Timeouts are short where they should expire, and long elsewhere.
var faultCases = []faultCase{
	{fault: faults.ExitsBeforeBoot, ends: []int{3, 3}, unused: true},
	{fault: faults.ExitsAtOnce, ends: []int{3, 3}, unused: true},
	{fault: faults.Hangs, why: late, unused: true},
	{fault: faults.OtherVersion, why: lies, unused: true},
	{fault: faults.NoCapabilities, why: poor, unused: true},
	{fault: faults.Corrupts, format: "2", ends: []int{3, 1}, unused: true},
	{fault: faults.CorruptsHangs, format: "2", why: late, unused: true},
	{fault: faults.Corrupts, ends: []int{3, 1}, unused: true},
	{fault: faults.CorruptsHangs, why: late, unused: true},
	{fault: faults.Start, ends: []int{1, 1}},
	{fault: faults.ExitsLate, ends: []int{3, 3}, flags: []string{"--min-healthy", "10s"}},
	{fault: faults.NeverReady, why: never, flags: []string{"--confirm-timeout", "10s"}}, // to get that far
	{fault: faults.Flaps, why: never + `|did not stay healthy for 1s`, flags: []string{"--confirm-timeout", "10s", "--min-healthy", "1s"}},
}

// name returns the name of the case's subtests.
func (w faultCase) name() string {
	if w.format != "" {
		return string(w.fault) + " format " + w.format
	}
	return string(w.fault)
}

// corruptsData reports whether the fault corrupts the data.
func (w faultCase) corruptsData() bool {
	return w.fault == faults.Corrupts || w.fault == faults.CorruptsHangs
}

// reason returns the expected reason for the rollback under a restart method.
func (w faultCase) reason(method string) string {
	switch {
	case w.ends == nil:
		return w.why
	case method == "hand-over":
		return fmt.Sprintf(`failed to take over: .*exited with status %d`, w.ends[0])
	}
	return `exited 2 times within 1m0s of its start`
}

// arguments returns the server's flags for this case.
func (w faultCase) arguments() []string {
	args := []string{"--start-limit", "2", "--start-time", "1m", "--confirm-timeout", "10s"}
	if w.why != late {
		args = append(args, "--confirm-timeout", "5m") // it dies or is rejected before, unless its flags set a limit
	}
	return append(args, w.flags...)
}

// With each fault and each restart method, the run fails, and the old version ends up installed and serving.
func TestFaultyRelease(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	needsRoot(t, "setcap")
	type cell struct {
		faultCase
		method string
	}
	var cells []cell
	for _, w := range faultCases {
		for _, method := range []string{"exec", "hand-over", "exit"} {
			cells = append(cells, cell{w, method})
		}
	}
	matrix := tiertest.NewMatrix(t, "corrupts format 2 exec", "other-version exec", "hangs hand-over", "start exit")
	for _, c := range cells {
		matrix.Run(c.name()+" "+c.method, func(t *testing.T) {
			t.Parallel()
			c.run(t, c.method)
		})
	}
}

// run runs the case with one restart method.
func (w faultCase) run(t *testing.T, method string) {
	h := installWithAttributes(t, w.fault)
	h.env = h.marked()
	h.args = append(w.arguments(), "--restart", method)
	var s *supervisor
	if method == "hand-over" {
		h.serve()
	} else {
		h.args = append(h.args, "--supervised")
		s = h.supervise(0)
	}
	before, pid := h.states(), h.pid
	h.put("color", "blue")
	h.upload("system/upgrade/stage", packedAs(t, build{"1.1.0", w.fault, w.format}, 2, h.key, nil)).ok(t, http.StatusCreated)
	log, clients := h.logged(), h.startRequests()
	h.run()
	end := h.failed(log, w.reason(method))
	counted := clients()
	if end.Run.StartedBy == "" || end.Run.FailedMember == nil || *end.Run.FailedMember != "kvd" {
		t.Errorf("who: %+v", end.Run)
	}
	aside := h.aside(log, w.corruptsData())
	h.checkRestored(before, aside...)
	if got := h.info(); got.Version != "1.0.0" || method != "exit" && (s == nil || w.ends == nil) && got.PID != pid {
		t.Errorf("%+v serves; pid was %d", got, pid)
	}
	if got := h.get("color"); got != "blue" {
		t.Errorf("color is %q", got)
	}
	t.Logf("clients: %v", counted)
	// It stopped gracefully, or never served.
	if (w.unused && method == "hand-over" || method != "exit" && w.ends == nil) && counted.failed > 0 {
		t.Errorf("clients: %v", counted)
	}
	if s != nil {
		var want []string
		if method == "exit" {
			want = append(want, "exit status 0")
		}
		for _, status := range w.ends {
			want = append(want, fmt.Sprint("exit status ", status))
		}
		if got := s.ended(); !slices.Equal(got, want) {
			t.Errorf("the processes ended with %q, want %q", got, want)
		}
	}
	h.upload("system/upgrade/stage", packedAs(t, build{"1.1.0", w.fault, w.format}, 2, h.key, nil)).ok(t, http.StatusCreated)
	again := h.do(http.MethodPost, "system/upgrade/run", nil)
	if e := again.refused(t, http.StatusConflict, "PrerequisiteFailed"); !strings.Contains(strings.Join(e.Messages, " "), "failed-before") {
		t.Errorf("the program that failed is refused with %q", e.Messages)
	}
}

// installWithAttributes installs a server whose binary has attributes that must be preserved. It runs as root, or as an
// ordinary user if the fault concerns file capabilities.
func installWithAttributes(t testing.TB, w faults.Kind) *deployment {
	t.Helper()
	if w != faults.NoCapabilities {
		h := install(t, t.TempDir(), 0, 0)
		setAttributes(t, h.binary)
		return h
	}
	h := install(t, openDir(t), 12345, 23456)
	setAttributes(t, h.binary)
	sh(t, "setcap", "cap_net_bind_service,cap_net_raw,cap_setfcap+ep", h.binary)
	return h
}

// setAttributes gives a binary attributes that an upgrade must preserve.
func setAttributes(t testing.TB, path string) {
	t.Helper()
	if err := os.Chown(path, 12345, 23456); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o751); err != nil {
		t.Fatal(err)
	}
	sh(t, "setcap", "cap_net_bind_service,cap_net_raw+ep", path)
}

// failed waits until the run has failed, checks that the reason matches why, and returns the status.
func (h *deployment) failed(log int, why string) upgrade.Status {
	h.t.Helper()
	h.await(log, "member.put-back: ")
	s := h.outcome()
	if s.Status != "failed" || s.Run.Reason == nil || *s.Run.Reason != "PutBack" {
		h.t.Fatalf("the run ended as %s: %s", s.Status, describeRun(s))
	}
	if !regexp.MustCompile(why).MatchString(*s.FinalState) {
		h.t.Errorf("the reason is %q, want %q", *s.FinalState, why)
	}
	return s
}

// checkRestored checks that the binaries are unchanged, and that the upgrade has left nothing but the data that was set
// aside.
func (h *deployment) checkRestored(before map[string]fileState, aside ...string) {
	h.t.Helper()
	h.holds("1.0.0")
	h.tidy()
	now := h.states()
	for name, was := range before {
		is := now[name]
		is.Changed = was.Changed // links were made and removed
		if is != was {
			h.t.Errorf("%s is %+v, was %+v", name, is, was)
		}
	}
	for name, is := range now { // a hard link to the running binary is not a leftover
		if _, there := before[name]; !there && is.Inode != now["kvd"].Inode && is.Inode != now["kvctl"].Inode {
			h.t.Errorf("%s is left: %+v", name, is)
		}
	}
	if left := h.alive(); len(left) != 1 {
		h.t.Errorf("processes: %v", left)
	}
	for _, name := range filesIn(h.t, h.data) {
		if (strings.HasPrefix(name, "kv.log.") || strings.HasSuffix(name, ".new")) && !slices.Contains(aside, name) {
			h.t.Errorf("%s is left with the data", name)
		}
	}
}

func (h *deployment) put(key, value string) {
	h.t.Helper()
	h.do(http.MethodPut, "kv/"+key, bytes.NewBufferString(value)).ok(h.t, http.StatusOK)
}

func (h *deployment) get(key string) string {
	h.t.Helper()
	var v struct{ Value string }
	h.do(http.MethodGet, "kv/"+key, nil).ok(h.t, http.StatusOK).into(h.t, &v)
	return v.Value
}
