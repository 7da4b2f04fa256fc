package proccaps

import (
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/capabilities"
)

// OfProcess returns the capabilities of this process (of its first thread). On a system
// without them the error wraps errors.ErrUnsupported.
func OfProcess() (Process, error) {
	const path = "/proc/self/status"
	text, err := os.ReadFile(path)
	if err != nil {
		return Process{}, fmt.Errorf("capabilities: %w", err)
	}
	p, err := parseStatus(string(text))
	if err != nil {
		return Process{}, fmt.Errorf("capabilities: %s: %w", path, err)
	}
	return p, nil
}

// parseStatus extracts the capability sets and related flags from the text of /proc/PID/status.
func parseStatus(text string) (Process, error) {
	lines := map[string]string{}
	for line := range strings.Lines(text) {
		name, value, _ := strings.Cut(line, ":")
		lines[name] = strings.TrimSpace(value)
	}

	var p Process
	for name, set := range map[string]*capabilities.Set{"CapPrm": &p.Permitted, "CapBnd": &p.Bounding} {
		n, err := strconv.ParseUint(lines[name], 16, 64)
		if err != nil {
			return Process{}, fmt.Errorf("its %s is %q: %w", name, lines[name], fs.ErrInvalid)
		}
		*set = capabilities.Set(n)
	}

	isSet := func(name string) bool { return lines[name] != "0" && lines[name] != "" }
	p.NoGain = isSet("NoNewPrivs") || isSet("TracerPid")
	return p, nil
}
