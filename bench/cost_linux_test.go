package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

const (
	// stagger separates the starts of the cases, so that they stage their releases at different times.
	stagger = 10 * time.Second

	// trafficBefore gives the old version a baseline of traffic, against which the trial judges the release.
	trafficBefore = 15 * time.Second

	// longClientLead is how long a download or an event stream has been open when the upgrade begins.
	longClientLead = 2 * time.Second

	// trafficAfter is how long the measurement continues once the expected version answers.
	trafficAfter = 3 * time.Second
)

// An outcome is how an upgrade must end.
type outcome struct {
	name     string
	exitCode int    // of the upgrade command
	version  string // that serves afterwards
}

var (
	installed  = outcome{name: "installed", exitCode: 0, version: versions[1]}
	rolledBack = outcome{name: "rolled back", exitCode: 4, version: versions[0]}
)

// A costCase is a kind of release, and a row of the table.
type costCase struct {
	name      string
	behaviour string     // the release's state in examples/internal/testapp
	beside    longClient // nil if there are only short requests
	want      outcome
}

// costCases start in this order, so the longest come first.
var costCases = []costCase{
	{name: "hangs at start", behaviour: "boots", want: rolledBack},
	{name: "never ready", behaviour: "is cold", want: rolledBack},
	{name: "ready at first, then not", behaviour: "relapses after 4 s", want: rolledBack},
	{name: "requests hang", behaviour: "hangs", want: rolledBack},
	{name: "answers 500", behaviour: "answers 500", want: rolledBack},
	{name: "panics at start", behaviour: "crashes", want: rolledBack},
	{name: "good, beside a download", behaviour: "is healthy", beside: downloadSlowly, want: installed},
	{name: "good, beside an event stream", behaviour: "is healthy", beside: followEvents, want: installed},
	{name: "good, warms up for 6 s", behaviour: "warms up for 6 s", want: installed},
	{name: "good, with an undeclared warm-up of 8 s", behaviour: "answers 500 for 8 s", want: installed},
}

// A costRow holds the results of one case. A result is nil if the upgrade did not end as it must.
type costRow struct {
	costCase
	byExec     *cost
	byHandOver *cost
}

// BenchmarkCost measures what bad and good releases cost the clients of a standalone server with default settings and
// no supervisor, by exec and by hand-over. The cases mostly wait, so they run side by side.
func BenchmarkCost(b *testing.B) {
	fixtures := newCostFixtures(b)
	for b.Loop() {
		rows := make([]costRow, len(costCases))
		var running sync.WaitGroup
		for i, c := range costCases {
			rows[i].costCase = c

			running.Go(func() { rows[i].byExec = fixtures.measure(b, c, "exec") })
			time.Sleep(stagger)

			running.Go(func() { rows[i].byHandOver = fixtures.measure(b, c, "hand-over") })
			time.Sleep(stagger)
		}
		running.Wait()

		printCosts(os.Stdout, rows)
	}
	b.ReportMetric(0, "ns/op")
}

func printCosts(w io.Writer, rows []costRow) {
	fmt.Fprintf(w, "\n%s\n\n", machine())
	fmt.Fprintln(w, "| Release | outcome | s of outage by exec | failed | s of outage by hand-over | failed |")
	fmt.Fprintln(w, "|---|---|---|---|---|---|")
	for _, row := range rows {
		fmt.Fprintf(w, "| %s | %s | %s | %s |\n", row.name, row.want.name, row.byExec.cells(), row.byHandOver.cells())
	}
	fmt.Fprintln(w)
}

// cells formats c as two cells of the table. c may be nil.
func (c *cost) cells() string {
	if c == nil {
		return "FAIL | "
	}
	return fmt.Sprintf("%.1f | %d of %d", c.outage.Seconds(), c.failed, c.sent)
}

// costFixtures are what all cases share: both versions of the server, a key, and the file to download.
type costFixtures struct {
	dir string
	key archive.PrivateKey
}

func (f *costFixtures) binary(version string) string { return filepath.Join(f.dir, version) }
func (f *costFixtures) download() string             { return filepath.Join(f.dir, "download") }

func newCostFixtures(b *testing.B) *costFixtures {
	key, err := archive.GenerateKey()
	if err != nil {
		b.Fatal(err)
	}
	f := &costFixtures{dir: b.TempDir(), key: key}

	// Like the other servers, this one is built with the library's go.mod.
	for _, version := range versions {
		build := exec.CommandContext(b.Context(), "go", "build", "-buildvcs=false",
			"-ldflags", "-s -w -X main.version="+version, "-o", f.binary(version), "./examples/internal/testapp")
		build.Dir = ".."
		if out, err := build.CombinedOutput(); err != nil {
			b.Fatalf("%s: %v\n%s", build, err, out)
		}
	}

	if err := writeFile(f.download(), noise(downloadSize)); err != nil {
		b.Fatal(err)
	}
	return f
}

// install installs the first version, with the release beside it in release.zip.
func (f *costFixtures) install(t *concurrentCase, behaviour, restart string) *servertest.Server {
	server := servertest.New(t)
	server.Label = t.name
	server.Tool = f.binary(versions[0])
	server.Env = []string{"ADDR=" + server.Addr, "READY_HOOK=1"}
	if restart == "hand-over" {
		server.Env = append(server.Env, "HAND_OVER=1")
	}
	server.WriteFile(versions[1]+" "+behaviour, nil, 0o644)
	server.Must(os.Symlink(f.download(), server.Path("large")))

	binary, err := os.ReadFile(f.binary(versions[0]))
	server.Must(err)
	server.WriteFile("app", binary, 0o755)
	server.WriteFile("release.pub", []byte(f.key.Public().Text()), 0o644)
	server.Pack("release.zip", servertest.Release{
		Manifest: archive.Manifest{Product: "app", Version: versions[1], Counter: 2},
		Binary:   f.binary(versions[1]),
		Keys:     []archive.PrivateKey{f.key},
	})
	return server
}

// measure upgrades a server of its own, and returns the cost of the requests since the upgrade began. If the case
// fails, measure ends the calling goroutine instead.
func (f *costFixtures) measure(b *testing.B, c costCase, restart string) *cost {
	server := f.install(&concurrentCase{TB: b, name: c.name + ", by " + restart}, c.behaviour, restart)
	url := "http://" + server.Addr
	defer server.Kill()
	server.Start(server.Command("./app"))
	awaitVersion(server, versions[0])

	stopTraffic := startOpenLoop(url)
	defer stopTraffic()
	time.Sleep(trafficBefore)

	upgraded, markUpgraded := context.WithCancel(b.Context())
	defer markUpgraded()
	longResult := make(chan error, 1)
	if c.beside != nil {
		go func() { longResult <- c.beside(upgraded, url) }()
		time.Sleep(longClientLead)
	}

	begun := time.Now()
	awaitExit := server.Expect(server.Upgrade("--yes", "release.zip"))
	awaitExit(c.want.exitCode)
	awaitVersion(server, c.want.version)

	markUpgraded()
	if c.beside != nil {
		server.Must(<-longResult)
	}
	time.Sleep(trafficAfter)

	samples := slices.DeleteFunc(stopTraffic(), func(s *sample) bool { return s.begun.Before(begun) })
	total := costOf(samples)
	return &total
}

func awaitVersion(server *servertest.Server, version string) {
	client := &http.Client{Timeout: requestTimeout, Transport: singleUseClient.Transport}
	server.Await("version "+version+" answers", func() bool {
		answer, err := fetchText(client, "http://"+server.Addr)
		return err == nil && answer == version
	})
}

// A concurrentCase lets a goroutine of a benchmark use servertest. Sub-benchmarks cannot run in parallel, and only the
// benchmark's own goroutine may call its Fatal. Here, a fatal error fails the benchmark but ends only its own case.
type concurrentCase struct {
	testing.TB
	name   string
	failed bool
}

func (c *concurrentCase) Failed() bool { return c.failed }

func (c *concurrentCase) Fatal(args ...any) {
	c.Helper()
	c.Fatalf("%s", fmt.Sprint(args...))
}

func (c *concurrentCase) Fatalf(format string, args ...any) {
	c.Helper()
	c.failed = true
	c.Errorf("%s: %s", c.name, fmt.Sprintf(format, args...))
	runtime.Goexit()
}
