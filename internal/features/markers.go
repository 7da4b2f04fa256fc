package features

import (
	"bytes"
	"io"
	"strings"
)

// A marker is a string that every binary with a certain feature contains. A compressed binary hides it, and an
// application's own JSON tag can imitate it, so it is only the fallback for a probe.
type marker struct {
	text string

	// alwaysListed is set if every release with the feature lists it in its probe. Otherwise an answer that omits the
	// feature proves nothing.
	alwaysListed bool
}

// markerOf returns the marker of a feature: a string that every binary with the feature contains. ok is false if the
// feature has no marker.
//
// This table is frozen. Released binaries search for the same strings, so the JSON tags that contain them must stay.
func markerOf(feature string) (m marker, ok bool) {
	m, ok = map[string]marker{
		Waves:         {text: `json:"by_zone,`, alwaysListed: true},
		FleetRollback: {text: `json:"from_archive,`, alwaysListed: true},
		Watch:         {text: `json:"leader_trial,`, alwaysListed: true},
		Restart:       {text: `json:"rolling_restart,`, alwaysListed: true},
		Snapshot:      {text: `json:"snapshot_of,`, alwaysListed: true},

		ArgsSum:          {text: `json:"args_sum`},
		DataCopies:       {text: `json:"replicated_data`},
		OutputTrace:      {text: `json:"output_of"`},
		SocketAliases:    {text: `json:"socket_aliases`},
		OptionalUpgrades: {text: "upgrades-enabled"},

		// This string is computed, because a constant would be in every binary with this library, obfuscated or not.
		// Older library versions have its beginning as a constant, so it is the whole line.
		BuildSettings: {text: strings.ToLower("\nBUILD\t-COMPILER=GC\n")},

		// This string is computed. A constant would also end up in a binary that uses only package restart, which would
		// then be mistaken for one that can be started as a probe.
		Probe: {text: strings.ToUpper("leaderlast_probe")},
	}[feature]
	return m, ok
}

// BuiltFor reports whether Go's build settings in b name the operating system goos. The marker is assembled here,
// because as a constant it would be in the binaries for all systems.
func (b Binary) BuiltFor(goos string) (bool, error) {
	return b.contains("\nbuild\tGOOS=" + goos + "\n")
}

// contains reports whether the file of b contains text.
func (b Binary) contains(text string) (bool, error) {
	return b.scan(len(text), func(window []byte) bool { return bytes.Contains(window, []byte(text)) })
}

// scan passes the file of b to match in pieces, and reports whether match has accepted one. The pieces overlap, so that
// every string of up to longest bytes is whole in one of them.
func (b Binary) scan(longest int, match func(window []byte) bool) (bool, error) {
	r, err := b.open()
	if err != nil {
		return false, err
	}
	defer r.Close()

	buf := make([]byte, 256<<10)
	kept := 0 // bytes carried over from the previous read, which may end in the middle of a string
	for {
		n, err := r.Read(buf[kept:])
		window := buf[:kept+n]
		if match(window) {
			return true, nil
		}
		if err == io.EOF {
			return false, nil
		}
		if err != nil {
			return false, err
		}

		tail := window[max(0, len(window)-longest+1):]
		kept = copy(buf, tail)
	}
}
