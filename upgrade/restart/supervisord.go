package restart

import (
	"cmp"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/leaderlast/leaderlast/internal/startup"
	"github.com/leaderlast/leaderlast/internal/supervisor"
)

// A supervisordConfig is one section of supervisord's configuration. The files must be parsed, because supervisord does
// not report its restart policy.
type supervisordConfig struct {
	section  string
	file     string // the file that contains the section
	settings map[string]string
}

// supervisordProgram returns this server's [program] section from the configuration of the supervisord process pid.
func supervisordProgram(pid int) (supervisordConfig, error) {
	proc := "/proc/" + strconv.Itoa(pid)
	commandLine, _ := os.ReadFile(proc + "/cmdline")

	var lastErr error
	for _, main := range supervisordFiles(strings.Split(string(commandLine), "\x00")) {
		if !filepath.IsAbs(main) {
			dir, err := os.Readlink(proc + "/cwd")
			if err != nil {
				lastErr = fmt.Errorf("%s is in an unknown directory: %w", main, err)
				continue
			}
			main = filepath.Join(dir, main)
		}
		if _, err := os.Stat(main); err != nil {
			lastErr = err
			continue
		}

		group := startup.Getenv("SUPERVISOR_GROUP_NAME")
		process := startup.Getenv("SUPERVISOR_PROCESS_NAME")
		return readSupervisord(main, group, process)
	}
	return supervisordConfig{}, fmt.Errorf("the configuration of supervisord was not found: %w", lastErr)
}

// readSupervisord returns the [program] section for a process of group, with defaults applied. It searches the file
// main and the files that it includes.
func readSupervisord(main, group, process string) (supervisordConfig, error) {
	all := iniSections{}
	if err := all.read(main); err != nil {
		return supervisordConfig{}, fmt.Errorf("the configuration of supervisord: %w", err)
	}
	all.readIncluded(filepath.Dir(main))

	// A program forms a group of its own name, unless a [group] section lists it.
	programName := group
	if listing, ok := all["group:"+group]; ok {
		programName = programOf(process, listing.settings["programs"])
	}

	// The last candidate is a fallback: by default, supervisord names a process after its program.
	for _, section := range []string{"program:" + programName, "fcgi-program:" + programName, "program:" + process} {
		if program, ok := all[section]; ok {
			program.settings = all.resolve(program.settings)
			return program, nil
		}
	}
	return supervisordConfig{}, fmt.Errorf(
		"no readable supervisord configuration has the program %s: make sure that its autorestart is true", process)
}

// readIncluded adds the sections of the files that the [include] section names. dir is the main file's directory.
func (all iniSections) readIncluded(dir string) {
	patterns := strings.ReplaceAll(all["include"].settings["files"], "%(here)s", dir)
	for pattern := range strings.FieldsSeq(expandINI(patterns)) {
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join(dir, pattern)
		}

		// Python negates a character class with "!", and its wildcards match no hidden file.
		files, _ := filepath.Glob(strings.ReplaceAll(pattern, "[!", "[^"))
		wantsHidden := filepath.Base(pattern)[0] == '.'
		for _, file := range files {
			hidden := filepath.Base(file)[0] == '.'
			if !hidden || wantsHidden {
				all.read(file) // ignore errors: the files of other services may be readable only by root
			}
		}
	}
}

// resolve returns the settings of a section with those of [DEFAULT] added, and all values expanded.
func (all iniSections) resolve(own map[string]string) map[string]string {
	settings := map[string]string{}
	maps.Copy(settings, all["DEFAULT"].settings)
	maps.Copy(settings, own)

	for key, value := range settings {
		settings[key] = expandINI(value)
	}
	return settings
}

// programOf returns the entry of programs, a supervisord group's comma-separated list, to which process belongs. A
// program with several processes usually names them with its own name and a number.
func programOf(process, programs string) (found string) {
	for name := range strings.SplitSeq(programs, ",") {
		name = strings.TrimSpace(name)
		if name == process || name == programs {
			return name
		}
		number, ok := strings.CutPrefix(process, name)
		if ok && strings.Trim(number, "_-0123456789") == "" && len(name) > len(found) {
			found = name
		}
	}
	return found
}

// expandINI fills in %(ENV_NAME)s and %(host_node_name)s. The server has the environment of supervisord.
func expandINI(value string) string {
	host, _ := os.Hostname()
	value = strings.ReplaceAll(value, "%(host_node_name)s", host)
	for _, variable := range startup.Environ() {
		name, is, _ := strings.Cut(variable, "=")
		value = strings.ReplaceAll(value, "%(ENV_"+name+")s", is)
	}
	return value
}

// supervisordFiles returns the configuration files that a supervisord with the command line args tries, in order.
func supervisordFiles(args []string) (files []string) {
	for i, arg := range args {
		file, isOption := configOption(arg)
		if isOption && file != "" {
			return []string{file}
		}
		if isOption && i+1 < len(args) {
			return []string{args[i+1]}
		}

		// Without the option, supervisord first searches the prefix in which it is installed.
		if files == nil && filepath.Base(arg) == "supervisord" {
			prefix := filepath.Dir(filepath.Dir(arg))
			files = []string{filepath.Join(prefix, "etc/supervisord.conf"), filepath.Join(prefix, "supervisord.conf")}
		}
	}
	return append(files,
		"supervisord.conf", "etc/supervisord.conf", "/etc/supervisord.conf", "/etc/supervisor/supervisord.conf")
}

// configOption reports whether arg is supervisord's option -c or --configuration. If so, file is the value in the same
// argument, if any.
func configOption(arg string) (file string, ok bool) {
	if long, isLong := strings.CutPrefix(arg, "--"); isLong {
		name, value, _ := strings.Cut(long, "=")
		return value, len(name) > 1 && strings.HasPrefix("configuration", name) // options may be abbreviated
	}
	if strings.HasPrefix(arg, "-") {
		// Short flags may be combined, as in -nc.
		return strings.CutPrefix(strings.TrimLeft(arg, "-nstk"), "c")
	}
	return "", false
}

// iniSections are the sections of supervisord's files, by name.
type iniSections map[string]supervisordConfig

// read parses the file at path by the rules of Python's configparser, and adds its sections to all. A later setting
// replaces an earlier one.
func (all iniSections) read(path string) error {
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}

	settings := map[string]string{} // of the current section
	lastKey := ""
	lastIndent := 0
	for line := range strings.Lines(string(text)) {
		line = withoutComment(line)
		trimmed := strings.TrimSpace(line)
		if trimmed == "" {
			continue
		}

		// A line with a deeper indentation continues the last value.
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		if lastKey != "" && indent > lastIndent {
			settings[lastKey] += " " + trimmed
			continue
		}

		if trimmed[0] == '[' {
			settings = all.beginSection(trimmed, path)
			lastKey = ""
			continue
		}

		if i := strings.IndexAny(trimmed, "=:"); i > 0 {
			lastKey = strings.ToLower(strings.TrimSpace(trimmed[:i]))
			lastIndent = indent
			settings[lastKey] = strings.TrimSpace(trimmed[i+1:])
		}
	}
	return nil
}

// beginSection adds the section with a header such as "[program:app]" from the file at path, and returns its settings.
// A section that exists already keeps them.
func (all iniSections) beginSection(header, path string) map[string]string {
	name, _, _ := strings.Cut(header[1:], "]")
	if kind, instance, ok := strings.Cut(name, ":"); ok {
		name = kind + ":" + strings.TrimSpace(instance)
	}

	settings := all[name].settings
	if settings == nil {
		settings = map[string]string{}
	}
	all[name] = supervisordConfig{section: name, file: path, settings: settings}
	return settings
}

// withoutComment cuts a line at a ";" or "#" that stands first, or after white space.
func withoutComment(line string) string {
	for i, c := range line {
		isMarker := c == ';' || c == '#'
		startsWord := i == 0 || line[i-1] == ' ' || line[i-1] == '\t'
		if isMarker && startsWord {
			return line[:i]
		}
	}
	return line
}

// restartsOn reports whether supervisord restarts the server when it exits with code.
func (c supervisordConfig) restartsOn(code int) bool {
	switch strings.ToLower(c.settings["autorestart"]) {
	case "true", "yes", "on", "1":
		return true
	case "false", "no", "off", "0":
		return false
	}
	expected := strings.Split(cmp.Or(c.settings["exitcodes"], "0"), ",")
	return !slices.ContainsFunc(expected, func(s string) bool { return strings.TrimSpace(s) == strconv.Itoa(code) })
}

// retriesEnough reports whether startretries allows enough starts to roll back a binary that exits within a second.
func (c supervisordConfig) retriesEnough() bool {
	n, err := strconv.Atoi(c.settings["startretries"])
	return err != nil || n >= startsForRollback-1
}

// judge returns a *PolicyError unless supervisord restarts the server after both a crash and a clean exit.
func (c supervisordConfig) judge() error {
	const failure, panics = 1, 2
	afterCrash := c.restartsOn(failure) && c.restartsOn(panics) && c.retriesEnough()
	if afterCrash && c.restartsOn(0) {
		return nil
	}
	set := "autorestart=true"
	seen := fmt.Sprintf("supervisord has autorestart=%s for this program", cmp.Or(c.settings["autorestart"], "unexpected"))
	if !c.retriesEnough() {
		set += " and startretries=10"
		seen += ", and startretries=" + c.settings["startretries"]
	}
	return &supervisor.PolicyError{CleanOnly: afterCrash, Seen: seen,
		Todo:    fmt.Sprintf("Set %s in the section [%s] of %s, and have supervisord read it, which restarts the server.", set, c.section, c.file),
		Command: "sudo supervisorctl update"}
}
