package service

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/internal/wait"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/httpapi"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/binfile"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/offline"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/putback"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// operatorHeader carries the name of the local user who runs a command.
const operatorHeader = "Upgrade-Operator"

// Command returns the operator's commands. By default they reach the server through the socket in the upgrade
// directory.
func (c *Config) Command() *cobra.Command {
	configured := c.dir()
	localEndpoint := "http://" + c.Product

	return upgradecmd.New(upgradecmd.Config{
		Product:    c.Product,
		Endpoints:  []string{localEndpoint},
		MaxArchive: c.Upgrade.MaxArchive,
		EnvPrefix:  strings.TrimSuffix(c.dirVariable(), "DIR"),
		Connect: func(ctx context.Context, target upgradecmd.Target) (httpapi.ClientConfig, error) {
			client := httpapi.ClientConfig{Servers: target.Endpoints}
			if target.Token != "" {
				client.Auth = httpapi.BearerAuth(target.Token)
			}

			isLocal := len(target.Endpoints) == 1 && target.Endpoints[0] == localEndpoint
			if !isLocal {
				return client, nil
			}

			dir := c.dirOfServer(configured)
			socket := filepath.Join(dir, socketName)
			if err := awaitSocket(ctx, socket); err != nil {
				return client, c.noServer(dir, err)
			}
			useSocket(&client, socket)
			return client, nil
		},
	})
}

// dirOfServer returns the upgrade directory in which a command looks for the socket. configured is the one that this
// process would use as a server.
func (c *Config) dirOfServer(configured string) string {
	// The variable wins, because the server may have set Dir from a flag.
	if dir := os.Getenv(c.dirVariable()); dir != "" {
		return dir
	}

	// A directory that exists may belong to another server of this binary, which is only down.
	_, err := os.Stat(configured)
	if recorded := recordedDirs(); errors.Is(err, fs.ErrNotExist) && len(recorded) == 1 {
		return recorded[0]
	}
	return configured
}

// recordedDirs returns the upgrade directories of the servers that have last started from this binary.
func recordedDirs() []string {
	self, _ := os.Executable()
	path, err := putback.Server(self)
	if err != nil {
		return nil
	}
	return offline.LastStart(path).Dirs
}

// recordDir lets commands find this server, whose upgrade directory is dir, from any working directory. A package owns
// the directory of its binary, so a packaged server writes nothing there.
func (c *Config) recordDir(dir string) {
	program := c.Started.Program
	if program.Path == "" || binfile.IsSet(c.Product, binfile.NoUpgrade) {
		return
	}

	dirs := []string{dir}
	for _, other := range offline.LastStart(program.Path).Dirs {
		if other != dir && serverListens(filepath.Join(other, socketName)) {
			dirs = append(dirs, other)
		}
	}
	offline.NoteStart(binfile.Program{Path: program.Path, Info: program.Info}, c.Version, dirs)
}

// useSocket makes client send all requests to the socket at path, in the name of the local user.
func useSocket(client *httpapi.ClientConfig, path string) {
	client.OnlyServers = true
	client.Auth = func(r *http.Request) error {
		r.Header.Set(operatorHeader, operator())
		return nil
	}
	client.HTTP = &http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return dialSocket(ctx, path)
		},
		ExpectContinueTimeout: 5 * time.Second, // a refusal of an upload comes before the body
	}}
}

// awaitSocket returns an error if there is no socket at path. If the directory exists, it first waits for as long as a
// running server may need to recreate the socket.
func awaitSocket(ctx context.Context, path string) error {
	deadline := time.Now().Add(socketCheck + time.Second)
	for {
		_, err := os.Stat(path)
		_, dirErr := os.Stat(filepath.Dir(path))
		mayAppear := errors.Is(err, fs.ErrNotExist) && dirErr == nil
		if !mayAppear || time.Now().After(deadline) {
			return err
		}
		if wait.For(ctx, 50*time.Millisecond) != nil {
			return err
		}
	}
}

// noServer returns the refusal for a command that finds no server in dir, with advice on selecting the right directory.
func (c *Config) noServer(dir string, err error) error {
	dir = Absolute(dir)
	if errors.Is(err, fs.ErrPermission) {
		return &upgrade.Refusal{Kind: upgrade.Forbidden, Reason: reasons.NoLogin,
			Message: "only the user of the server and root can access " + dir + ", its upgrade directory",
			Remedy:  "run the command as one of them, with sudo for example"}
	}

	problem := "there is no " + socketName + " in it"
	hint := "if this is its directory, its log says why it has no socket"
	if _, err := os.Stat(dir); err != nil {
		problem = "there is no such directory"
		hint = "if it cannot create this directory, its log says that upgrades are disabled"
	}

	variable := c.dirVariable()
	remedy := "start the server; " + hint + "; if it logs another one as upgrades=DIR:  export " + variable + "=DIR"
	if nearby := c.nearbyServerDirs(dir); len(nearby) > 0 {
		remedy = "set the directory of the server that runs here:  export " + variable + "=" +
			strings.Join(nearby, "  or  "+variable+"=")
	}

	return &upgrade.Refusal{Kind: upgrade.Unavailable, Reason: reasons.NoServer,
		Message: "no server was found with " + dir + " as its upgrade directory: " + problem, Remedy: remedy}
}

// nearbyServerDirs returns upgrade directories in which a server responds. It searches the recorded ones, and the usual
// names below dir and below the entries of the working directory.
func (c *Config) nearbyServerDirs(dir string) (found []string) {
	candidates := recordedDirs()
	for _, parent := range nearbyParentDirs(dir) {
		for _, name := range []string{"upgrades", c.Product + "-upgrades"} {
			candidates = append(candidates, filepath.Join(parent, name))
		}
	}

	for _, candidate := range candidates {
		isSame := func(other string) bool { return Absolute(other) == Absolute(candidate) }
		if !slices.ContainsFunc(found, isSame) && serverListens(filepath.Join(candidate, socketName)) {
			found = append(found, candidate)
		}
	}
	return found
}

// nearbyParentDirs returns the first entries of the working directory, and dir unless it is directly in that directory.
func nearbyParentDirs(dir string) (parents []string) {
	if entries, err := os.ReadDir("."); err == nil {
		for _, entry := range entries[:min(len(entries), 100)] {
			parents = append(parents, entry.Name())
		}
	}

	workDir, err := filepath.Abs(".")
	if err == nil && filepath.Dir(dir) == workDir {
		return parents
	}
	return append(parents, dir)
}

// serverListens reports whether path is a socket that takes a connection within a second.
func serverListens(path string) bool {
	info, err := os.Stat(path)
	if err != nil || info.Mode()&fs.ModeSocket == 0 {
		return false
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	conn, err := dialSocket(ctx, path)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

// operator returns the name of the user who runs the command; under sudo, that of the invoking user.
func operator() string {
	if name := os.Getenv("SUDO_USER"); name != "" {
		return name
	}
	if u, err := user.Current(); err == nil {
		return u.Username
	}
	return ""
}

// rootCommand returns a root for the upgrade commands, for an application that does not mount them itself.
func (c *Config) rootCommand() *cobra.Command {
	root := &cobra.Command{Use: filepath.Base(os.Args[0]), SilenceUsage: true}
	root.SetErrPrefix("error:")
	root.SetFlagErrorFunc(upgradecmd.FlagError)
	root.AddCommand(c.Command())
	return root
}
