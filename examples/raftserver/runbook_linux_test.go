package main

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"flag"
	"fmt"
	"math/big"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/leaderlast/leaderlast/cluster/raftcluster/raftnode"
	"github.com/leaderlast/leaderlast/examples/internal/faults"
	"github.com/leaderlast/leaderlast/examples/internal/show"
	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/proctest"
	"github.com/leaderlast/leaderlast/internal/testsupport/termtest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

var update = flag.Bool("update", false, "write the screens that the tests see into docs/guides/runbook.md")

func runbook() termtest.Runbook {
	return termtest.Runbook{Path: "../../docs/guides/runbook.md", Update: *update}
}

// recipes returns the commands that "serve --help" prints: those that create certificates, and the one that starts m1.
func recipes(t *testing.T) []string {
	t.Helper()
	var found []string
	for part := range strings.SplitSeq(serveHelp, "\n\n") {
		if text, ok := strings.CutPrefix(part, "  "); ok {
			found = append(found, strings.ReplaceAll(text, "\n  ", "\n"))
		}
	}
	if len(found) != 2 {
		t.Fatalf("serve --help prints %d blocks of commands", len(found))
	}
	return found
}

// Run in an empty directory, the commands from "serve --help" create three certificates that members and clients
// accept.
func TestRecipe(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	hosttest.Tool(t, "openssl")
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", recipes(t)[0])
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	for _, id := range []string{"m1", "m2", "m3"} {
		own := filepath.Join(dir, id)
		c, err := raftnode.LoadTLS(filepath.Join(own, "ca.pem"), filepath.Join(own, "cert.pem"), filepath.Join(own, "key.pem"))
		if err != nil {
			t.Errorf("%s: %v", id, err)
			continue
		}
		leaf := c.Certificates[0].Leaf
		if named, err := raftnode.CertificateID(leaf); err != nil || string(named) != id {
			t.Errorf("%s: the certificate names %q, %v", id, named, err)
		}
		for _, use := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
			if _, err := leaf.Verify(x509.VerifyOptions{Roots: c.RootCAs, DNSName: "127.0.0.1", KeyUsages: []x509.ExtKeyUsage{use}}); err != nil {
				t.Errorf("%s: %v", id, err)
			}
		}
	}
}

// A runbookCluster is a cluster that was set up by following docs/reference/examples.md, on its own address.
type runbookCluster struct {
	*testing.T
	dir, page, host string
	servers         []*show.Process
}

// blocks returns the command blocks under a heading of the page, with the versions and the address of this cluster.
func (n *runbookCluster) blocks(heading string) []string {
	n.Helper()
	_, text, found := strings.Cut(n.page, "\n## "+heading+"\n")
	text, _, _ = strings.Cut(text, "\n## ")
	here := strings.NewReplacer("127.0.0.1", n.host,
		"1.0.0", versionName(0), "1.1.0", versionName(1), "1.1.1", versionName(2))
	var all []string
	for _, m := range regexp.MustCompile("(?s)```sh\n(.*?)```").FindAllStringSubmatch(text, -1) {
		all = append(all, here.Replace(m[1]))
	}
	if !found || len(all) == 0 {
		n.Fatalf("the page shows no commands for %q", heading)
	}
	return all
}

// types runs commands in a directory of the cluster, with yes to their questions, and
// returns what they print.
func (n *runbookCluster) types(dir, commands string, code int) string {
	n.Helper()
	cmd := exec.CommandContext(n.Context(), "sh", "-ec", commands)
	cmd.Dir = filepath.Join(n.dir, dir)
	cmd.Env = append(os.Environ(), "RAFTKVD_YES=true", "SUDO_USER=root") // screens show the local user
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) || cmd.ProcessState.ExitCode() != code {
		n.Fatalf("in %s:\n%s\n%v, want exit code %d\n%s", dir, commands, err, code, out)
	}
	return string(out)
}

// atTerminal runs commands on a terminal, and returns its final screen.
func (n *runbookCluster) atTerminal(dir, commands string, code int) string {
	n.Helper()
	cmd := exec.CommandContext(n.Context(), "sh", "-ec", commands)
	cmd.Dir = filepath.Join(n.dir, dir)
	screen, got := termtest.Run(n.T, cmd)
	if got != code {
		n.Fatalf("in %s:\n%s\nexit code %d, want %d\n%s", dir, commands, got, code, screen)
	}
	return screen
}

// shows compares a screen of the page with out, from the line with first to that with last. The page calls the
// version of that number 1.1.0, and any other one 1.0.0.
func (n *runbookCluster) shows(screen, out string, version int, first, last string) {
	n.Helper()
	out = strings.NewReplacer(n.dir, "/srv", n.host, "127.0.0.1", versionName(version), "1.1.0").Replace(out)
	out = regexp.MustCompile(`7\.0\.\d{3}`).ReplaceAllString(out, "1.0.0")
	out = strings.ReplaceAll(out, ".0  [", ".0    [") // the column is as wide as the version was
	runbook().Check(n.T, screen, out, first, last)
}

// asM2 swaps id with m2 in out, because the page calls the failing member m2.
func asM2(id, out string) string { return strings.NewReplacer(id, "m2", "m2", id).Replace(out) }

// start starts a member by the command that the page shows for m1. The log of m2 is JSON.
func (n *runbookCluster) start(id, more string) {
	n.Helper()
	commands := n.blocks("Set up the example cluster")
	line := strings.ReplaceAll(commands[len(commands)-1], "cd m1 && ", "exec ")
	own := id[1:]
	line = strings.NewReplacer("--id m1", "--id "+id, "--listen "+n.host+":9111", "--listen "+n.host+":911"+own,
		"--listen-peers "+n.host+":9101", "--listen-peers "+n.host+":910"+own).Replace(line)
	line = strings.Replace(line, "https://"+n.host+":911"+own, "https://"+n.host+":911"+own+more, 1)
	line = strings.TrimSpace(line) + " --min-healthy 300ms"
	if id == "m2" {
		line += " --log-json"
	}
	cmd := exec.Command("sh", "-c", line)
	cmd.Dir = filepath.Join(n.dir, id)
	p, err := show.Start(cmd, n.log(id))
	if err != nil {
		n.Fatal(err)
	}
	n.servers = append(n.servers, p)
}

func (n *runbookCluster) log(id string) string { return filepath.Join(n.dir, id, "raftkvd.log") }

// until waits for ok to return true.
func (n *runbookCluster) until(what string, ok func() bool) {
	n.Helper()
	for limit := time.Now().Add(waitLimit); !ok(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(limit) {
			n.Fatalf("it never comes that %s", what)
		}
	}
}

// up waits until count members are healthy.
func (n *runbookCluster) up(count int) {
	n.Helper()
	n.until(fmt.Sprint(count, " members are up"), func() bool {
		out, _ := exec.CommandContext(n.Context(), "sh", "-c", "cd "+n.dir+"/m1 && ./raftkvd members").Output()
		return strings.Count(string(out), " up ") == count && strings.Contains(string(out), "leader")
	})
}

// signal sends sig to the process that currently serves as member id.
func (n *runbookCluster) signal(id string, sig syscall.Signal) (pid int) {
	n.Helper()
	n.until(id+" has logged its process", func() bool { // the others see a member before it does
		log, err := os.ReadFile(n.log(id))
		if err != nil {
			n.Fatal(err)
		}
		for _, output := range regexp.MustCompile(`serving.*?pid(?:=|":)(\d+)`).FindAllStringSubmatch(string(log), -1) {
			pid, _ = strconv.Atoi(output[1])
		}
		return n.runs(pid)
	})
	if err := syscall.Kill(pid, sig); err != nil {
		n.Fatal(err)
	}
	return pid
}

// stop stops the server of a member.
func (n *runbookCluster) stop(id string) {
	n.Helper()
	pid := n.signal(id, syscall.SIGTERM)
	n.until(id+" has ended", func() bool { return !n.runs(pid) })
	n.until(id+" has closed its port", func() bool { // a process loses its executable before its files
		conn, err := net.Dial("tcp", n.host+":910"+id[1:])
		if err == nil {
			conn.Close()
		}
		return errors.Is(err, syscall.ECONNREFUSED)
	})
}

// runs reports whether pid is a live process of this cluster.
func (n *runbookCluster) runs(pid int) bool {
	exe, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", pid))
	return err == nil && strings.HasPrefix(exe, n.dir)
}

// archive makes the release of a version, signed.
func (n *runbookCluster) archive(version int, way faults.Kind) {
	n.Helper()
	writeRelease(n.T, filepath.Join(n.dir, "next"), version, way)
	name := "raftkvd-" + versionName(version) + ".zip"
	n.types(".", fmt.Sprintf(`rm -f %[1]s
./raftkvd upgrade pack --version %[2]s --counter %[3]d --out %[1]s bin/linux/$(go env GOARCH)/raftkvd=next
./raftkvd upgrade sign --key release.key %[1]s`, name, versionName(version), version+1), 0)
}

// incidents lists the failure scenarios, by the headings of the page.
var incidents = []struct {
	name string
	try  func(*runbookCluster)
}{
	{"It dies", (*runbookCluster).dies}, {"It hangs", (*runbookCluster).hangs}, {"It dies after the upgrade", (*runbookCluster).diesLater},
	{"A certificate has expired", (*runbookCluster).expires},
	{"The record cannot be read", (*runbookCluster).damaged}, {"The way back is gone", (*runbookCluster).irreversible},
	{"A member is dead", (*runbookCluster).dead},
}

// TestOperating breaks a cluster in each way that docs/guides/runbook.md describes, and runs the commands shown there.
func TestOperating(t *testing.T) {
	tiertest.Need(t, tiertest.Proof)
	for _, tool := range []string{"openssl", "unzip"} {
		hosttest.Tool(t, tool)
	}
	book, err1 := os.ReadFile(runbook().Path)
	setup, err2 := os.ReadFile("../../docs/reference/examples.md")
	runs, err3 := os.ReadFile("../../docs/reference/runs.md")
	err := errors.Join(err1, err2, err3)
	if err != nil {
		t.Skip(err) // this copy of the module lacks the docs
	}
	page := slices.Concat(book, setup, runs)
	for _, text := range recipes(t) {
		if !strings.Contains(string(page), "```sh\n"+text+"\n```") {
			t.Errorf("the page does not show what serve --help prints:\n%s", text)
		}
	}
	host, _, _ := net.SplitHostPort(proctest.Listen(t).Addr().String())
	n := &runbookCluster{T: t, page: string(page), host: host}
	n.dir, err = os.MkdirTemp("", "night-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { n.end() })
	writeRelease(t, filepath.Join(n.dir, product), 0, faults.None)
	set := n.blocks("Set up the example cluster")
	n.types(".", set[0]+strings.Replace(set[1], "keygen", "keygen --no-password", 1), 0)
	for _, id := range []string{"m1", "m2", "m3"} {
		n.start(id, "")
	}
	n.up(3)
	for _, way := range incidents {
		if !t.Run(way.name, func(t *testing.T) {
			n.T = t
			way.try(n)
		}) {
			break // the next scenario needs a healthy cluster
		}
	}
	n.T = t
	log, err := os.ReadFile(n.log("m2"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(log)) {
		if !json.Valid([]byte(line)) && !strings.HasPrefix(line, "upgrade: the process ") { // a watchdog has no logger
			t.Errorf("the log of m2 is JSON, but for %s", line)
		}
	}
}

func (n *runbookCluster) end() {
	for _, id := range []string{"m1", "m2", "m3"} {
		if log, err := os.ReadFile(n.log(id)); err == nil && n.Failed() {
			n.Logf("log of %s:\n%s", id, log[max(0, len(log)-4000):])
		}
	}
	// Some servers are not the processes that were started, but former watchdogs.
	links, _ := filepath.Glob("/proc/[0-9]*/exe")
	for _, link := range links {
		if exe, _ := os.Readlink(link); strings.HasPrefix(exe, n.dir+"/") {
			pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(link)))
			syscall.Kill(pid, syscall.SIGKILL)
		}
	}
	for _, p := range n.servers {
		<-p.Ended
	}
	os.RemoveAll(n.dir)
}

// pollStatus shows the status without its exit code, which changes while a problem comes and goes.
const pollStatus = "./raftkvd upgrade status || true"

func (n *runbookCluster) dies() {
	n.archive(1, faults.ExitsAtOnce)
	out := n.types("m1", n.blocks("Upgrade")[0], upgradecmd.CodeFailed)
	if !strings.Contains(out, "died before it was confirmed") {
		n.Errorf("it does not say why:\n%s", out)
	}
	n.until("the member that has failed tells its output", func() bool {
		out = n.atTerminal("m1", pollStatus, 0)
		return strings.Contains(out, "  output of") && strings.Contains(out, "3 of 3 members are serving")
	})
	_, failed, _ := strings.Cut(out, "has failed on ")
	failed, _, _ = strings.Cut(failed, " ")
	n.shows("dies", asM2(failed, out), 1, "raftkvd ", "Next:")
	n.archive(2, faults.None)
	n.up(3)
	out = n.types("m1", strings.TrimSpace(n.blocks("The new version crashes")[0])+" --reason 'ticket 4711'; ./raftkvd upgrade history", 0)
	if !strings.Contains(out, `by admin (local user "root"), reason "ticket 4711"`) || strings.Contains(out, "no effect") {
		n.Errorf("the history does not say who and why:\n%s", out)
	}
}

func (n *runbookCluster) hangs() {
	n.archive(3, faults.Hangs)
	n.up(3)
	n.types("m1", "./raftkvd upgrade stage ../raftkvd-"+versionName(3)+".zip; ./raftkvd upgrade start", 0)
	hung := ""
	n.until("a member hangs", func() bool {
		for _, id := range []string{"m1", "m2", "m3"} {
			if log, _ := os.ReadFile(n.log(id)); regexp.MustCompile(`way(=|":")hangs`).Match(log) {
				hung = id
			}
		}
		return hung != ""
	})
	other, screen := map[bool]string{false: "m1", true: "m2"}[hung == "m1"], ""
	n.until("the status says how to go back", func() bool {
		time.Sleep(time.Second) // detection takes 15 s, and each poll starts a process
		screen = n.atTerminal(other, pollStatus, 0)
		return strings.Contains(screen, "put-back") && strings.Contains(screen, "Waiting")
	})
	n.shows("hangs", asM2(hung, screen), 3, "raftkvd ", "Next:")
	_, advice, _ := strings.Cut(screen, "Next:")
	advice, _, _ = strings.Cut(advice, "\n")
	n.shows("put-back", asM2(hung, n.atTerminal(".", advice, 0)), 3, "This kills", "✓ put back") // as pasted, in another directory
	n.up(3)
	n.until("the upgrade has ended", func() bool {
		return strings.Contains(n.types("m1", pollStatus, 0), "was ended at the machine by")
	})
	n.types("m1", "./raftkvd upgrade unstage", 0)
}

// diesLater has a member hang on an accepted version while the others answer.
func (n *runbookCluster) diesLater() {
	n.archive(3, faults.None)
	n.up(3)
	n.types("m1", "./raftkvd upgrade ../raftkvd-"+versionName(3)+".zip", 0)
	if out := n.types("m3", "./raftkvd upgrade put-back", upgradecmd.CodeRefused); !strings.Contains(out, "ServerAnswers") {
		n.Errorf("while it answers:\n%s", out)
	}
	n.signal("m3", syscall.SIGSTOP)
	out := n.atTerminal(".", "m3/raftkvd upgrade status", upgradecmd.CodeUnknown) // from another directory
	n.shows("from-journal", out, 3, "✗", "put-back")
	out = n.atTerminal("m3", "./.raftkvd.previous upgrade put-back", 0)
	if !strings.Contains(out, "does not check quorum") {
		n.Errorf("there is no warning:\n%s", out)
	}
	n.up(3)
	n.types("m1", strings.Split(n.blocks("Roll back")[0], "\n")[0], 0)
	if out := n.types("m3", "./raftkvd upgrade status -o json", 0); strings.Contains(out, `"version": "`+versionName(3)) {
		n.Errorf("not all are back:\n%s", out)
	}
}

func (n *runbookCluster) expires() {
	n.expire("m3")
	n.stop("m3")
	n.start("m3", "")
	n.until("it says so", func() bool {
		return strings.Contains(n.types("m1", pollStatus, 0), "its certificate expired on")
	})
	if out := n.atTerminal("m1", "./raftkvd upgrade check", upgradecmd.CodeRefused); !strings.Contains(out, "m3  member-certificate") {
		n.Errorf("check does not name the certificate:\n%s", out)
	}
	n.types(".", strings.Join(n.blocks("A certificate has expired"), ""), 0)
	n.up(3)
}

// expire replaces a member's certificate with an expired one.
func (n *runbookCluster) expire(id string) {
	n.Helper()
	ca, err := tls.LoadX509KeyPair(filepath.Join(n.dir, "ca.pem"), filepath.Join(n.dir, "ca.key"))
	own, err2 := tls.LoadX509KeyPair(filepath.Join(n.dir, id, "cert.pem"), filepath.Join(n.dir, id, "key.pem"))
	if err := errors.Join(err, err2); err != nil {
		n.Fatal(err)
	}
	old := own.Leaf
	next := &x509.Certificate{SerialNumber: big.NewInt(7),
		Subject: old.Subject, URIs: old.URIs, IPAddresses: old.IPAddresses, ExtKeyUsage: old.ExtKeyUsage,
		NotBefore: time.Now().AddDate(-1, 0, 0), NotAfter: time.Now().AddDate(0, 0, -1)}
	der, err := x509.CreateCertificate(rand.Reader, next, ca.Leaf, old.PublicKey, ca.PrivateKey)
	if err != nil {
		n.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if err := os.WriteFile(filepath.Join(n.dir, id, "cert.pem"), text, 0o600); err != nil {
		n.Fatal(err)
	}
}

// damaged repairs a member by following the advice in its log, as the page shows.
func (n *runbookCluster) damaged() {
	n.stop("m3")
	db := filepath.Join(n.dir, "m3", "raftkvd-data", "raft", "raft.db")
	info, err := os.Stat(db)
	if err != nil {
		n.Fatal(err)
	}
	if err := os.WriteFile(db, []byte(strings.Repeat("x", int(info.Size()))), 0o600); err != nil {
		n.Fatal(err)
	}
	n.start("m3", "")
	<-n.servers[len(n.servers)-1].Ended
	log, _ := os.ReadFile(n.log("m3"))
	_, output, _ := strings.Cut(string(log), "To get them from there:\n")
	remove, output, _ := strings.Cut(output, "\n")
	move, output, _ := strings.Cut(output, "\n")
	if !strings.HasPrefix(output, "Then start this one with  --member m3="+n.host+":9103,https://"+n.host+":9113,later") {
		n.Fatalf("the member does not say what to do:\n%s", log)
	}
	n.shows("damaged", string(log), 0, "the data are damaged", "Then start this one")
	n.up(2) // it is noticed within a second
	n.types("m1", "./"+strings.TrimSpace(remove), 0)
	n.types("m3", move, 0)
	n.start("m3", ",later")
	n.up(3)
}

func (n *runbookCluster) irreversible() {
	n.archive(2, faults.None) // a rollback target
	n.archive(4, faults.None)
	n.types("m1", "./raftkvd upgrade ../raftkvd-"+versionName(4)+".zip; ./raftkvd upgrade commit", 0)
	n.up(3)
	out := n.atTerminal("m1", "./raftkvd upgrade rollback", upgradecmd.CodeRefused)
	if !strings.Contains(out, "higher --counter") {
		n.Errorf("it does not say what to do:\n%s", out)
	}
	back := n.blocks("Downgrade without a previous binary")
	now := strings.NewReplacer(versionName(1), versionName(4), versionName(0), versionName(2), "1000100010000", "6")
	n.types(".", now.Replace(back[0]), 0)
	n.types("m1", back[1], 0)
}

func (n *runbookCluster) dead() {
	n.archive(6, faults.None)
	n.up(3)
	n.stop("m3")
	n.up(2)
	out := n.atTerminal("m1", "./raftkvd upgrade ../raftkvd-"+versionName(6)+".zip", upgradecmd.CodeRefused)
	n.shows("dead", out, 6, "members-healthy", "  seen ")
	gone := n.blocks("A member is down")
	without := strings.Replace(gone[0], versionName(1), versionName(6), 1)
	if out := n.types("m1", without, 0); !strings.Contains(out, "without m3") {
		n.Errorf("m3 was not left out:\n%s", out)
	}
	n.start("m3", "")
	n.up(3)
	n.until("the status warns of m3", func() bool {
		return strings.Contains(n.types("m1", pollStatus, 0), "but should run "+versionName(6))
	})
	out = n.types("m1", strings.Replace(without, "--forget m3 --allow-outage", "", 1), 0)
	if !strings.Contains(out, versionName(6)+" on m1 m2 m3") {
		n.Errorf("m3 was not upgraded once it was back:\n%s", out)
	}
	n.stop("m3")
	n.types("m3", "rm -r .raftkvd*", 0) // as on a new machine
	n.start("m3", "")
	n.up(3)
	n.until("m3 has said what it keeps", func() bool {
		return strings.Contains(n.types("m1", pollStatus, 0), "can_go_back=false")
	})
	if out := n.atTerminal("m1", "./raftkvd upgrade rollback", upgradecmd.CodeRefused); !strings.Contains(out, "--forget m3") {
		n.Errorf("the refusal does not say how to roll back the others:\n%s", out)
	}
	n.stop("m3")
	n.up(2)
	n.types("m1", "./raftkvd members remove m3", 0)
}
