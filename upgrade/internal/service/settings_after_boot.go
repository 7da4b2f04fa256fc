package service

import (
	"net"
	"slices"
	"sync/atomic"

	"github.com/leaderlast/leaderlast/internal/socketcontrol"
	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/internal/machine/datafiles"
)

// bootSettings are the settings that Boot has used. Of these, only the limits can still change.
type bootSettings struct {
	data   datacopy.Config
	listen net.ListenConfig
	limits socketcontrol.Limits
}

func (c *Config) restartLimits() socketcontrol.Limits {
	return socketcontrol.Limits{
		LameDuck:     c.Restart.LameDuck,
		DrainBound:   c.Restart.DrainBound,
		Quiet:        c.Restart.Quiet,
		CloseAfter:   c.Restart.CloseAfter,
		CutRequests:  c.Restart.CutRequests,
		KeepChildren: c.Restart.KeepChildren,
	}
}

// applyLateSettings brings into effect what the application has set since Boot, and names what it has set too late. No
// such mistake keeps the server from serving, because released programs may contain it.
func (s *Service) applyLateSettings(c *Config) {
	if s.booted == nil { // the application has set Started and Sockets itself
		return
	}
	log := c.Upgrade.Logger
	s.log.set(log)

	if limits := c.restartLimits(); limits != s.booted.limits {
		if err := c.control().SetLimits(limits); err != nil {
			log.Warn("Config.Restart is invalid, and keeps the values that it had at Boot", "error", err)
		}
	}

	if !sameListenConfig(s.booted.listen, c.Restart.ListenConfig) {
		log.Warn("Config.Restart.ListenConfig was set after Boot, and has no effect: set it right after New")
	}
	if s.caughtUpWithoutFleet && c.Fleet() != nil {
		log.Warn("Config.Fleet was set after CatchUp, so an outdated binary can open the data: set it before")
	}

	// The application may have opened the data by now, so it is too late to copy or restore it.
	if field := changedDataField(&s.booted.data, &c.Data); field != "" {
		noteLateData(c, field+" was set after Boot, and counts as unset")
	}
}

// openedData returns the path of data that Config.Data names, if the application has already opened it or may have.
// Otherwise it returns "".
func openedData(c *Config) string {
	switch {
	case c.Data.Path == "":
		return ""
	case c.AfterFramework:
		return c.Data.Path
	}
	return datafiles.New(datafiles.Config{Path: c.Data.Path, Skip: c.Data.Skip}, Absolute(".")).OpenDatabase()
}

// noteLateData makes the checks before an upgrade fail, because of the mistake that text describes.
func noteLateData(c *Config, text string) {
	_ = c.Started.PrepareData(&datafiles.Set{Late: text}) // it only stores the text
}

// changedDataField returns the name of the first field that differs and concerns the copies, or "".
func changedDataField(before, now *datacopy.Config) string {
	switch {
	case before.Path != now.Path:
		return "Config.Data.Path"
	case now.Path == "": // the other fields are unused
		return ""
	case before.Check == nil && now.Check != nil:
		return "Config.Data.Check"
	case before.Format == nil && now.Format != nil:
		return "Config.Data.Format"
	case before.NoCopy != now.NoCopy:
		return "Config.Data.NoCopy"
	case !slices.Equal(before.Skip, now.Skip):
		return "Config.Data.Skip"
	}
	return ""
}

// sameListenConfig reports whether a and b are equal, as far as functions can be compared.
func sameListenConfig(a, b net.ListenConfig) bool {
	sameControl := (a.Control == nil) == (b.Control == nil)
	return sameControl && a.KeepAlive == b.KeepAlive && a.KeepAliveConfig == b.KeepAliveConfig
}

// A currentLogger forwards to the latest Upgrade.Logger. Boot gives it to the sockets and the data copies, because an
// application often creates its logger from a configuration that it loads after Boot.
type currentLogger struct {
	to atomic.Pointer[upgrade.Logger]
}

func (l *currentLogger) set(to upgrade.Logger) { l.to.Store(&to) }
func (l *currentLogger) get() upgrade.Logger   { return *l.to.Load() }

func (l *currentLogger) Debug(msg string, args ...any) { l.get().Debug(msg, args...) }
func (l *currentLogger) Info(msg string, args ...any)  { l.get().Info(msg, args...) }
func (l *currentLogger) Warn(msg string, args ...any)  { l.get().Warn(msg, args...) }
func (l *currentLogger) Error(msg string, args ...any) { l.get().Error(msg, args...) }
