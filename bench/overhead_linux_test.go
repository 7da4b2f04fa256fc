package bench

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/leaderlast/leaderlast/archive"
	"github.com/leaderlast/leaderlast/internal/testsupport/servertest"
)

const (
	overheadStarts = 41

	// The servers take turns in short rounds, so that both meet the same changes in the speed of the machine.
	overheadRounds      = 41
	overheadConnections = 16
	requestsPerRound    = 200 // on each connection

	settlingTime = 5 * time.Second
	idleTime     = 20 * time.Second
)

// BenchmarkOverhead measures what the library costs a server that is not restarting, beside the same server without it.
// The CPU time is that of all processes, so it includes the watchdog's.
func BenchmarkOverhead(b *testing.B) {
	plain := installOverheadServer(b, "plain.go")
	ours := installOverheadServer(b, "library.go")
	linked := installOverheadServer(b, "library.go")
	linked.Env = append(linked.Env, "ONLY_LINKED=1")

	for b.Loop() {
		compareStarts(plain, linked, ours)

		for _, server := range []*servertest.Server{plain, ours} {
			server.Start(server.Command("./app"))
			awaitResponse(server)
		}
		compareRequests(plain, ours, "at rest")
		b.ReportMetric(ms(idleCPUPerMinute(ours)), "idle-CPU-ms/min")

		deployWithTraffic(ours)
		compareRequests(plain, ours, "while observed")
		b.ReportMetric(ms(idleCPUPerMinute(ours)), "observed-idle-CPU-ms/min")
		if status := ours.Run("status", 0); !strings.Contains(status, "observed") {
			b.Errorf("the server is not observed: %s", status)
		}
	}
	b.ReportMetric(0, "ns/op")
}

// installOverheadServer installs the server whose function main is in the file mainFile.
func installOverheadServer(b *testing.B, mainFile string) *servertest.Server {
	server := servertest.New(b)
	server.Env = []string{"ADDR=" + server.Addr}
	server.Tool = server.Path("app")
	buildOverheadServer(server, mainFile, versions[0], "app")

	key, err := archive.GenerateKey()
	server.Must(err)
	server.WriteFile("release.pub", []byte(key.Public().Text()), 0o644)
	buildOverheadServer(server, mainFile, versions[1], "next")
	server.Pack("release.zip", servertest.Release{
		Manifest: archive.Manifest{Product: "app", Version: versions[1], Counter: 2},
		Binary:   server.Path("next"),
		Keys:     []archive.PrivateKey{key},
	})
	return server
}

// buildOverheadServer builds the file name in the server's directory, with the library's go.mod.
func buildOverheadServer(server *servertest.Server, mainFile, version, name string) {
	const source = "bench/testdata/overhead/"
	build := exec.CommandContext(server.Context(), "go", "build", "-ldflags", "-s -w -X main.version="+version,
		"-o", server.Path(name), source+"routes.go", source+mainFile)
	build.Dir = ".."
	if out, err := build.CombinedOutput(); err != nil {
		server.Fatalf("%s: %v\n%s", build, err, out)
	}
}

// compareStarts adds the time to the first response to the table. linked has the library, but does not call it.
func compareStarts(plain, linked, ours *servertest.Server) {
	took := map[*servertest.Server][]time.Duration{}
	for range overheadStarts {
		for _, server := range []*servertest.Server{plain, linked, ours} {
			began := time.Now()
			server.Start(server.Command("./app"))
			awaitResponse(server)
			took[server] = append(took[server], time.Since(began))
			server.Kill()
		}
	}

	const what = "time to the first response"
	start := figure{took: median(took[ours])}
	table = append(table,
		line{what, start, "no library", figure{took: median(took[plain])}},
		line{what, start, "the library linked, but not called", figure{took: median(took[linked])}})
}

// awaitResponse returns as soon as the server has answered a request.
func awaitResponse(server *servertest.Server) {
	pause := unix.NsecToTimespec(int64(200 * time.Microsecond)) // time.Sleep would take at least a millisecond
	for deadline := time.Now().Add(requestTimeout); time.Now().Before(deadline); unix.Nanosleep(&pause, nil) {
		if conn, err := net.Dial("tcp", server.Addr); err == nil {
			defer conn.Close()
			server.Must(sendRequests(conn, "/text", 1))
			return
		}
	}
	server.Fatal("the server does not listen")
}

// compareRequests adds the CPU time of small requests to the table.
func compareRequests(plain, ours *servertest.Server, phase string) {
	for _, kind := range []struct{ name, path string }{{"text", "/text"}, {"3 kB of JSON", "/notes/7"}} {
		var used, usedByPlain []time.Duration
		for range overheadRounds {
			usedByPlain = append(usedByPlain, cpuOfRound(plain, kind.path))
			used = append(used, cpuOfRound(ours, kind.path))
		}

		what := fmt.Sprintf("CPU for %d requests for %s, %s", overheadConnections*requestsPerRound, kind.name, phase)
		table = append(table, line{what, figure{took: median(used)}, "no library", figure{took: median(usedByPlain)}})
	}
}

// cpuOfRound returns the server's CPU time for one round of requests on open connections.
func cpuOfRound(server *servertest.Server, path string) time.Duration {
	var conns []net.Conn
	for range overheadConnections {
		conn, err := net.Dial("tcp", server.Addr)
		server.Must(err)
		defer conn.Close()
		server.Must(sendRequests(conn, path, 1))
		conns = append(conns, conn)
	}

	processes := server.Processes()
	before := cpuOf(processes)
	results := make(chan error)
	for _, conn := range conns {
		go func() { results <- sendRequests(conn, path, requestsPerRound) }()
	}
	var errs []error
	for range conns {
		errs = append(errs, <-results)
	}
	server.Must(errors.Join(errs...))
	return cpuOf(processes) - before
}

// sendRequests requests path count times, each after the previous response.
func sendRequests(conn net.Conn, path string, count int) error {
	request := []byte("GET " + path + " HTTP/1.1\r\nHost: app\r\n\r\n")
	responses := bufio.NewReader(conn)
	for range count {
		if _, err := conn.Write(request); err != nil {
			return err
		}
		response, err := http.ReadResponse(responses, nil)
		if err != nil {
			return err
		}
		if _, err := io.Copy(io.Discard, response.Body); err != nil {
			return err
		}
		if response.StatusCode != http.StatusOK {
			return errors.New(response.Status)
		}
	}
	return nil
}

// deployWithTraffic upgrades the server. Its trial waits for the routes that the old version has served.
func deployWithTraffic(server *servertest.Server) {
	stop := server.WantNoFailure(func() error {
		_, textErr := server.Get("/text")
		_, notesErr := server.Get("/notes/7")
		return errors.Join(textErr, notesErr)
	})
	defer stop()
	server.Run("--yes release.zip", 0)
}

func idleCPUPerMinute(server *servertest.Server) time.Duration {
	time.Sleep(settlingTime)
	processes := server.Processes()
	before := cpuOf(processes)
	time.Sleep(idleTime)
	return (cpuOf(processes) - before) * (time.Minute / idleTime)
}

// cpuOf returns how long the threads of the processes have run. The first field of schedstat has it in nanoseconds.
func cpuOf(processes []int) (total time.Duration) {
	for _, pid := range processes {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
		for _, thread := range threads {
			text, _ := os.ReadFile(thread)
			first, _, _ := strings.Cut(string(text), " ")
			nanoseconds, _ := strconv.ParseInt(first, 10, 64)
			total += time.Duration(nanoseconds)
		}
	}
	return total
}
