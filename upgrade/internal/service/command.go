package service

import (
	"cmp"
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
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// operatorHeader carries the name of the local user who runs a command.
const operatorHeader = "Upgrade-Operator"

// Command returns the operator's commands. By default they reach the server through the socket in the upgrade
// directory.
func (c *Config) Command() *cobra.Command {
	// The variable wins, because the server may have set Dir from a flag.
	dir := cmp.Or(os.Getenv(c.dirVariable()), c.dir())
	socket := filepath.Join(dir, socketName)
	here := "http://" + c.Product
	return upgradecmd.New(upgradecmd.Config{
		Product:    c.Product,
		Endpoints:  []string{here},
		MaxArchive: c.Upgrade.MaxArchive,
		EnvPrefix:  c.dirVariable()[:len(c.dirVariable())-len("DIR")],
		Connect: func(ctx context.Context, t upgradecmd.Target) (httpapi.ClientConfig, error) {
			client := httpapi.ClientConfig{Servers: t.Endpoints}
			if t.Token != "" {
				client.Auth = httpapi.BearerAuth(t.Token)
			}
			if len(t.Endpoints) != 1 || t.Endpoints[0] != here {
				return client, nil
			}
			if err := awaitSocket(ctx, socket); err != nil {
				return client, c.noServer(dir, err)
			}
			client.OnlyServers = true
			client.Auth = func(r *http.Request) error {
				r.Header.Set(operatorHeader, operator())
				return nil
			}
			client.HTTP = &http.Client{Transport: &http.Transport{
				DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
					return dialSocket(ctx, socket)
				},
				ExpectContinueTimeout: 5 * time.Second, // a refusal of an upload comes before the body
			}}
			return client, nil
		},
	})
}

// awaitSocket returns an error if there is no socket at path. If the directory exists, it first waits for as long as a
// running server may need to recreate the socket.
func awaitSocket(ctx context.Context, path string) error {
	for end := time.Now().Add(socketCheck + time.Second); ; {
		_, err := os.Stat(path)
		_, noDir := os.Stat(filepath.Dir(path))
		if !errors.Is(err, fs.ErrNotExist) || noDir != nil || time.Now().After(end) || wait.For(ctx, 50*time.Millisecond) != nil {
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
	lacks := "there is no " + socketName + " in it"
	hint := "if this is its directory, its log says why it has no socket"
	if _, err := os.Stat(dir); err != nil {
		lacks = "there is no such directory"
		hint = "if it cannot create this directory, its log says that upgrades are disabled"
	}
	todo := "start the server; " + hint + "; if it logs another one as upgrades=DIR:  export " + c.dirVariable() + "=DIR"
	if nearby := c.nearbyServerDirs(dir); len(nearby) > 0 {
		todo = "set the directory of the server that runs here:  export " + c.dirVariable() + "=" +
			strings.Join(nearby, "  or  "+c.dirVariable()+"=")
	}
	return &upgrade.Refusal{Kind: upgrade.Unavailable, Reason: reasons.NoServer,
		Message: "no server was found with " + dir + " as its upgrade directory: " + lacks, Remedy: todo}
}

// nearbyServerDirs returns upgrade directories in which a server responds. It searches only the usual names, below dir
// and below the entries of the working directory.
func (c *Config) nearbyServerDirs(dir string) (found []string) {
	var near []string
	if entries, err := os.ReadDir("."); err == nil {
		for _, e := range entries[:min(len(entries), 100)] {
			near = append(near, e.Name())
		}
	}
	if here, err := filepath.Abs("."); err != nil || filepath.Dir(dir) != here { // otherwise near already has dir
		near = append(near, dir)
	}
	for _, parent := range near {
		for _, name := range []string{"upgrades", c.Product + "-upgrades"} {
			other := filepath.Join(parent, name)
			info, err := os.Stat(filepath.Join(other, socketName))
			if err != nil || info.Mode()&fs.ModeSocket == 0 || slices.Contains(found, other) {
				continue
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Second)
			conn, err := dialSocket(ctx, filepath.Join(other, socketName))
			cancel()
			if err == nil {
				conn.Close()
				found = append(found, other)
			}
		}
	}
	return found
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
