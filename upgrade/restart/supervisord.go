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
	line, _ := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/cmdline")
	var err error
	for _, main := range supervisordFiles(strings.Split(string(line), "\x00")) {
		if !filepath.IsAbs(main) {
			var dir string
			if dir, err = os.Readlink("/proc/" + strconv.Itoa(pid) + "/cwd"); err != nil {
				err = fmt.Errorf("%s is in an unknown directory: %w", main, err)
				continue
			}
			main = filepath.Join(dir, main)
		}
		if _, err = os.Stat(main); err == nil {
			return readSupervisord(main, startup.Getenv("SUPERVISOR_GROUP_NAME"), startup.Getenv("SUPERVISOR_PROCESS_NAME"))
		}
	}
	return supervisordConfig{}, fmt.Errorf("the configuration of supervisord was not found: %w", err)
}

// readSupervisord returns the [program] section for a process of group, with defaults applied. It searches the file
// main and the files that it includes.
func readSupervisord(main, group, process string) (supervisordConfig, error) {
	all := iniSections{}
	if err := all.read(main); err != nil {
		return supervisordConfig{}, fmt.Errorf("the configuration of supervisord: %w", err)
	}
	dir := filepath.Dir(main)
	for pattern := range strings.FieldsSeq(expandINI(strings.ReplaceAll(all["include"].settings["files"], "%(here)s", dir))) {
		if !filepath.IsAbs(pattern) {
			pattern = filepath.Join(dir, pattern)
		}
		files, _ := filepath.Glob(strings.ReplaceAll(pattern, "[!", "[^"))
		for _, file := range files {
			// Python's wildcards match no hidden file.
			if filepath.Base(file)[0] != '.' || filepath.Base(pattern)[0] == '.' {
				all.read(file) // ignore errors: the files of other services may be readable only by root
			}
		}
	}
	name := group // a program is a group of its own, unless a section lists it
	if g, ok := all["group:"+group]; ok {
		name = programOf(process, g.settings["programs"])
	}
	for _, section := range []string{"program:" + name, "fcgi-program:" + name, "program:" + process} {
		if c, ok := all[section]; ok {
			settings := map[string]string{}
			maps.Copy(settings, all["DEFAULT"].settings)
			maps.Copy(settings, c.settings)
			for key, value := range settings {
				settings[key] = expandINI(value)
			}
			c.settings = settings
			return c, nil
		}
	}
	return supervisordConfig{}, fmt.Errorf(
		"no readable supervisord configuration has the program %s: make sure that its autorestart is true", process)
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
		var file string
		var given bool
		if long, ok := strings.CutPrefix(arg, "--"); ok {
			long, file, _ = strings.Cut(long, "=")
			given = len(long) > 1 && strings.HasPrefix("configuration", long) // options may be abbreviated
		} else if strings.HasPrefix(arg, "-") {
			// Short flags may be combined, as in -nc.
			file, given = strings.CutPrefix(strings.TrimLeft(arg, "-nstk"), "c")
		}
		switch {
		case given && file != "":
			return []string{file}
		case given && i+1 < len(args):
			return []string{args[i+1]}
		case files == nil && filepath.Base(arg) == "supervisord":
			prefix := filepath.Dir(filepath.Dir(arg))
			files = []string{filepath.Join(prefix, "etc/supervisord.conf"), filepath.Join(prefix, "supervisord.conf")}
		}
	}
	return append(files, "supervisord.conf", "etc/supervisord.conf", "/etc/supervisord.conf", "/etc/supervisor/supervisord.conf")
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
	settings := map[string]string{}
	last := ""
	lastIndent := 0
	for line := range strings.Lines(string(text)) {
		line = withoutComment(line)
		trimmed := strings.TrimSpace(line)
		indent := len(line) - len(strings.TrimLeft(line, " \t"))
		switch {
		case trimmed == "":
		case last != "" && indent > lastIndent:
			settings[last] += " " + trimmed
		case trimmed[0] == '[':
			name, _, _ := strings.Cut(trimmed[1:], "]")
			if kind, of, ok := strings.Cut(name, ":"); ok {
				name = kind + ":" + strings.TrimSpace(of)
			}
			if settings, last = all[name].settings, ""; settings == nil {
				settings = map[string]string{}
			}
			all[name] = supervisordConfig{section: name, file: path, settings: settings}
		default:
			if i := strings.IndexAny(trimmed, "=:"); i > 0 {
				last = strings.ToLower(strings.TrimSpace(trimmed[:i]))
				lastIndent = indent
				settings[last] = strings.TrimSpace(trimmed[i+1:])
			}
		}
	}
	return nil
}

// withoutComment cuts a line at a ";" or "#" that stands first, or after white space.
func withoutComment(line string) string {
	for i, c := range line {
		if (c == ';' || c == '#') && (i == 0 || line[i-1] == ' ' || line[i-1] == '\t') {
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
	return &PolicyError{CleanOnly: afterCrash, Seen: seen,
		Todo:    fmt.Sprintf("Set %s in the section [%s] of %s, and have supervisord read it, which restarts the server.", set, c.section, c.file),
		Command: "sudo supervisorctl update"}
}
