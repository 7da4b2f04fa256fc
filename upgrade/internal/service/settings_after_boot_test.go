package service

import (
	"bytes"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/leaderlast/leaderlast/upgrade"
	"github.com/leaderlast/leaderlast/upgrade/datacopy"
	"github.com/leaderlast/leaderlast/upgrade/fleettest"
	"github.com/leaderlast/leaderlast/upgrade/restart"
)

// serveUntilStopped runs s, and returns a function that ends it.
func serveUntilStopped(t *testing.T, s *Service, c *Config) (stop func()) {
	t.Helper()
	shut := make(chan struct{})
	ended := run(t, s, c, func() error { <-shut; return nil })
	return func() {
		close(shut)
		if err := <-ended; err != nil {
			t.Errorf("Run returned %v", err)
		}
	}
}

func TestSettingsThatComeTooLateAreNamed(t *testing.T) {
	check := func(string) error { return nil }
	for _, test := range []struct {
		name    string
		atBoot  datacopy.Config
		change  func(*Service, *Config)
		wantLog string
	}{
		{name: "nothing", atBoot: datacopy.Config{Path: "db", Check: check}, change: func(*Service, *Config) {}},
		{name: "a limit", change: func(_ *Service, c *Config) { c.Restart.CloseAfter = time.Second }},
		{
			name:    "an invalid limit",
			change:  func(_ *Service, c *Config) { c.Restart.CloseAfter = time.Hour },
			wantLog: "CloseAfter is 1h",
		},
		{
			name:    "socket options",
			change:  func(_ *Service, c *Config) { c.Restart.ListenConfig.KeepAlive = time.Second },
			wantLog: "Config.Restart.ListenConfig was set after Boot",
		},
		{
			name: "the fleet",
			change: func(s *Service, c *Config) {
				c.Fleet = func() upgrade.Fleet { return nil }
				if err := s.CatchUp(t.Context(), c); err != nil {
					t.Error(err)
				}
				fleet := fleettest.NewMemory(fleettest.MemoryConfig{}).Handle()
				c.Fleet = func() upgrade.Fleet { return fleet }
			},
			wantLog: "Config.Fleet was set after CatchUp",
		},
	} {
		t.Run(test.name, func(t *testing.T) {
			var log bytes.Buffer
			c := config(t)
			c.Upgrade.Logger = hclog.New(&hclog.LoggerOptions{Output: &log, Level: hclog.Warn})
			c.Data = test.atBoot
			s := &Service{booted: &bootSettings{data: c.Data}}
			test.change(s, c)

			stop := serveUntilStopped(t, s, c)
			stop()

			if c.Upgrade.Disabled != nil {
				t.Errorf("upgrades are disabled by: %v", c.Upgrade.Disabled)
			}
			complains := strings.Contains(log.String(), "Config.")
			if !strings.Contains(log.String(), test.wantLog) || complains != (test.wantLog != "") {
				t.Errorf("want %q in the log:\n%s", test.wantLog, &log)
			}
		})
	}
}

// By default, a drain leaves a silent connection to the restart. With these limits, it waits for it and gives up.
func TestRestartLimitsTakeEffectAfterBoot(t *testing.T) {
	c := config(t)
	listener, err := c.Sockets.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	c.Restart = restart.Config{LameDuck: -1, DrainBound: 123 * time.Millisecond, CloseAfter: restart.Never}
	defer serveUntilStopped(t, &Service{booted: new(bootSettings)}, c)()

	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	accepted, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer accepted.Close()

	if _, err := c.Sockets.Drain(t.Context()); err == nil || !strings.Contains(err.Error(), "123ms") {
		t.Errorf("the drain has returned %v, want a failure after 123ms", err)
	}
}

func TestLoggerTakesEffectAfterBoot(t *testing.T) {
	var log bytes.Buffer
	c := config(t)
	s := &Service{booted: new(bootSettings)}
	s.log.set(c.Upgrade.Logger)
	c.Upgrade.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})

	serveUntilStopped(t, s, c)()
	s.log.Warn("from the sockets")
	if !strings.Contains(log.String(), "from the sockets") {
		t.Errorf("the new logger has received:\n%s", &log)
	}
}

// CatchUp and ServePeers boot implicitly, so an application's own call is often the second.
func TestSecondBootKeepsTheSockets(t *testing.T) {
	c := config(t)
	started := c.Started
	sockets := c.Sockets
	s := &Service{booted: new(bootSettings)}
	if err := s.Boot(c); err != nil || c.Started != started || c.Sockets != sockets {
		t.Errorf("Boot has begun again, and returned %v", err)
	}
}
