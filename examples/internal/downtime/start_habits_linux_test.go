package downtime

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/leaderlast/leaderlast/internal/testsupport/hosttest"
	"github.com/leaderlast/leaderlast/internal/testsupport/tiertest"
)

// The root process upgrades itself and is then killed, so that it leaves every kind of file.
func TestStartAsRootLeavesUpgradesWorking(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	hosttest.Needs(t, os.Geteuid() == 0, "root")
	t.Parallel()

	const user = 65534
	s := install(t)
	s.Must(os.Chmod(s.Root, 0o755))
	for _, name := range []string{".", "app", "release.pub"} {
		s.Must(os.Chown(s.Path(name), user, user))
	}
	s.Launch()
	s.run(upgradeCommand)
	s.Kill()

	s.Must(filepath.Walk(s.Dir, func(path string, info fs.FileInfo, err error) error {
		justCreated := err == nil && strings.Contains(info.Name(), ".tmp-") && info.Size() == 0 // killed before its chown
		if err == nil && !justCreated && info.Sys().(*syscall.Stat_t).Uid != user {
			t.Errorf("%s belongs to root", path)
		}
		return err
	}))

	server := s.Command(hosttest.Tool(t, "setpriv"), "--reuid=65534", "--regid=65534", "--clear-groups", "./app")
	s.Start(server)
	s.Serves(release)
	s.run("rollback --yes")
	s.Serves(previous)
}

func TestCheckWarnsOfInputThatIsUsedUp(t *testing.T) {
	tiertest.Need(t, tiertest.CI)
	t.Parallel()
	for line, want := range map[string]string{
		"echo sesame | ./app":                                 "standard input can be read only once",
		"{ read line; ./app; } <release.pub":                  "standard input can be read only once",
		"echo sesame | ./app --key=/dev/fd/7 7<&0 </dev/null": "the pipe /dev/fd/7 can be read only once",
		"./app </dev/null":                                    "",
		"./app --key=/dev/fd/7 7<release.pub":                 "",
		"sleep 600 | ./app":                                   "",
	} {
		t.Run(line, func(t *testing.T) {
			t.Parallel()
			s := install(t)
			s.Start(s.Command("sh", "-c", line))
			s.Serves(previous)

			output := s.run("check", want)
			if want == "" && strings.Contains(output, "only once") {
				t.Errorf("a false warning: %s", output)
			}
		})
	}
}
