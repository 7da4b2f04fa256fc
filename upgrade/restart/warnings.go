package restart

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/leaderlast/leaderlast/internal/humanize"
	"github.com/leaderlast/leaderlast/internal/linger"
	"github.com/leaderlast/leaderlast/internal/startup"
)

// childAge is how long a child must stay so that it is worth a warning. Those of a check end
// sooner.
const childAge = 200 * time.Millisecond

// warnings is the part of Method.Warnings that an exec and a hand-over have in common.
func (s *Sockets) warnings(ctx context.Context) (list []error) {
	if names := s.lastingChildren(ctx); len(names) > 0 {
		list = append(list, fixable{
			error: fmt.Errorf("%s running (%s): a child that Stop does not end outlives the restart, and may then run twice",
				humanize.Count(len(names), "child process is", "child processes are"), strings.Join(names[:min(len(names), 5)], ", ")),
			text: "The application should stop such children in Stop, or set KeepChildren " +
				"if they are meant to stay. Children started by requests exit on their own.",
		})
	}
	if s.h2c.Load() {
		list = append(list, fixable{
			error: fmt.Errorf("clients of golang.org/x/net/http2/h2c cannot be asked to disconnect: "+
				"new clients wait up to %v for their requests, and what is still in flight then is cut", s.c.DrainBound),
			text: "The application should set http.Server.Protocols instead of using h2c.NewHandler.",
		})
	}
	if s.activationLost {
		list = append(list, fixable{
			error: errors.New("the server has taken the sockets of its service manager directly, so the new binary starts without them"),
			text:  "The application should take them with Sockets.Listen.",
		})
	}
	return list
}

// lockWarnings names the files on which this process holds an exclusive lock that a successor would need. Only Linux
// shows locks: see proc_pid_fdinfo(5). Those on a part of a file belong to a transaction, and do not count.
func (s *Sockets) lockWarnings(ctx context.Context) (list []error) {
	infos, _ := filepath.Glob("/proc/self/fdinfo/*")
	exclusive := regexp.MustCompile(`(?m)^lock:.* WRITE .* 0 EOF$`)
	for _, info := range infos {
		link := filepath.Join("/proc/self/fd", filepath.Base(info))
		file, err := os.Stat(link)
		if err != nil || !file.Mode().IsRegular() || s.passes(file) {
			continue
		}
		text, _ := os.ReadFile(info)
		name, _ := os.Readlink(link)
		harmless := filepath.Base(name) == linger.From(ctx).OwnLock || strings.HasSuffix(name, " (deleted)")
		if exclusive.Match(text) && !harmless {
			list = append(list, fixable{
				error: fmt.Errorf("the server has locked %s, so the new process of a hand-over cannot", name),
				text:  "The application should restart by exec, or release that lock in HandOverConfig.Release.",
			})
		}
	}
	return list
}

// passes reports whether the next program inherits file, and with it its lock.
func (s *Sockets) passes(file os.FileInfo) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.ContainsFunc(s.held, func(h *held) bool {
		f, ok := h.conn.(*os.File)
		if !ok {
			return false
		}
		info, err := f.Stat()
		return err == nil && os.SameFile(info, file)
	})
}

// lastingChildren names the children of the application that stay for childAge.
func (s *Sockets) lastingChildren(ctx context.Context) (names []string) {
	if s.c.KeepChildren {
		return nil
	}
	first := startup.Children()
	if len(first) == 0 || pauseFor(ctx, childAge) != nil {
		return nil
	}
	for _, c := range startup.Children() {
		if slices.Contains(first, c) {
			names = append(names, c.String())
		}
	}
	return names
}
