package linktest

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
)

// Releases creates the key pair release.pub and release.key in dir, and a signed archive VERSION.zip for each set of
// values, with increasing counters. VERSION is the value of main.version. The binary is called name, and must have the
// upgrade commands. Releases returns the path of the first binary.
func (p *Binary) Releases(dir, name string, releases ...map[string]string) (tool string, err error) {
	commands := [][]string{{"keygen", "--no-password", "--out", "release"}}
	for i, values := range releases {
		version := values["main.version"]
		path := filepath.Join(dir, version, "bin", runtime.GOOS, runtime.GOARCH, name)
		if err := p.Write(path, values); err != nil {
			return "", err
		}
		if i == 0 {
			tool = path
		}
		commands = append(commands,
			[]string{"pack", "--stored", "--version", version, "--counter", strconv.Itoa(i + 1), "--out", version + ".zip", version},
			[]string{"sign", "--key", "release.key", version + ".zip"})
	}
	for _, args := range commands {
		cmd := exec.Command(tool, append([]string{"upgrade"}, args...)...)
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("upgrade %v: %w\n%s", args, err, out)
		}
	}
	return tool, nil
}
