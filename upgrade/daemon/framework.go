package daemon

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A framework connects Main with Run.
type framework struct {
	returned chan struct{} // closed when the function that Main runs has returned
	result   chan error    // of Run
}

// Main runs a framework that owns main, such as the Execute of a cobra root. Where that begins to
// serve, call Listen and then Start. Main returns the errors of start and of Run.
//
// It keeps the process alive while it is needed: if start returns because a restart has shut its
// server down, Main does not. If start returns at another time, Main ends Run and waits for it.
// If Run fails, Main returns at once. If a signal ends Run, start has ShutdownTimeout to return.
//
// With Config.Data, call Boot yourself, before the framework opens the data.
func (s *Server) Main(start func() error) error {
	f := &framework{returned: make(chan struct{}), result: make(chan error, 1)}
	s.mu.Lock()
	early := s.running
	s.framework = f
	s.mu.Unlock()
	if early {
		return errors.New("daemon: Run was called before Main; call Start from the function that Main runs")
	}
	var failed error
	go func() {
		defer close(f.returned)
		failed = start()
	}()
	select {
	case <-f.returned:
		if s.shuttingDown() && s.service.InHealthDelay(s.settings()) {
			s.Upgrade.Logger.Warn("the framework returned before the Health route had answered 503 for HealthDelay; " +
				"call AwaitDrain before the framework closes its port or database")
		}
	case err := <-f.result:
		if err != nil {
			return err
		}
		select {
		case <-f.returned:
			return failed
		case <-time.After(s.settings().ShutdownLimit()):
			return nil
		}
	}
	s.command.Lock() // at Ctrl-C a framework may return before the command has its exit code
	defer s.command.Unlock()
	s.mu.Lock()
	running := s.running
	s.mu.Unlock()
	if !running {
		return failed
	}
	return errors.Join(failed, <-f.result)
}

// Start calls Run in the background, for a framework that serves by itself and that Main runs.
// The result of Run goes to Main.
func (s *Server) Start() error {
	s.mu.Lock()
	withoutMain := s.framework == nil
	s.mu.Unlock()
	if withoutMain {
		return errors.New("daemon: Start is for a framework that Main runs; without one call Run")
	}
	f, err := s.begin()
	if err == nil {
		go s.run(context.Background(), f)
	}
	return err
}

// asServer returns a server that ends with the framework. ctx is that of Run. If the framework has
// returned because of a signal, the server waits until ctx has ended by the same one: a binary on
// trial that ends without being asked to has failed.
func (f *framework) asServer(ctx context.Context) func() error {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, func() { signal.Stop(signals) })
	return func() error {
		select {
		case <-f.returned:
		case <-ctx.Done():
		}
		if signal.Stop(signals); len(signals) > 0 { // Stop returns when all signals are delivered
			<-ctx.Done()
		}
		return nil
	}
}

// AwaitDrain is for a framework that handles SIGTERM or SIGINT itself. Call it after the signal, before the framework
// closes its port or database. It returns once the Health route has answered 503 for HealthDelay, and this member has
// left its fleet. The stop functions may then run concurrently with the framework's shutdown.
//
// AwaitDrain never starts a shutdown. It returns immediately unless Run is running and has been asked to end, and it
// never blocks a stop function or Upgrade.Stop. You may call it any number of times, from any goroutine.
func (s *Server) AwaitDrain() {
	if s.shuttingDown() {
		select {
		case <-s.shutdown.Load().over.Done():
		case <-s.Sockets.Draining(): // closed before the first stop function runs
		}
	}
}

// A shutdown tracks the end of Run.
type shutdown struct {
	run     context.Context
	signals chan os.Signal  // never read
	over    context.Context // done once Run has returned or called Upgrade.Stop
}

// trackShutdown enables AwaitDrain until release is called. ctx is that of Run, and stop points to Upgrade.Stop.
func (s *Server) trackShutdown(ctx context.Context, stop *func(context.Context) error) (release func()) {
	over, end := context.WithCancel(context.Background())
	if hook := *stop; hook != nil {
		*stop = func(ctx context.Context) error { end(); return hook(ctx) }
	}
	d := &shutdown{run: ctx, signals: make(chan os.Signal, 1), over: over}
	signal.Notify(d.signals, os.Interrupt, syscall.SIGTERM)
	s.shutdown.Store(d)
	return func() { end(); signal.Stop(d.signals) }
}

// shuttingDown reports whether Run has been asked to end, and has not returned. The application may receive a signal
// before the context of Run is cancelled, so this looks for the signal itself.
func (s *Server) shuttingDown() bool {
	flush := make(chan os.Signal, 1)
	signal.Notify(flush, syscall.SIGTERM)
	signal.Stop(flush) // returns when all signals are delivered
	d := s.shutdown.Load()
	return d != nil && d.over.Err() == nil && (len(d.signals) > 0 || d.run.Err() != nil)
}

// Command returns the operator's commands, to be mounted in a cobra tree with AddCommand. They
// work without that too, since New runs them; mounted, they show in the help, and may follow
// flags of the root.
//
// A command that does not succeed ends the process with its exit code. Frameworks drop the error
// of a command, or end with 1 for each.
func (s *Server) Command() *cobra.Command {
	group := s.settings().Command()
	flagError := group.FlagErrorFunc()
	group.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return exitOn(flagError(cmd, err)) })
	s.keepExitCodes(group)
	return group
}

func (s *Server) keepExitCodes(cmd *cobra.Command) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(cmd *cobra.Command, args []string) error {
			s.command.Lock()
			defer s.command.Unlock()
			return exitOn(run(cmd, args))
		}
	}
	for _, sub := range cmd.Commands() {
		s.keepExitCodes(sub)
	}
}

// exitOn ends the process if err has an exit code. The command has printed it.
func exitOn(err error) error {
	var exit *upgradecmd.ExitError
	if errors.As(err, &exit) {
		os.Exit(exit.Code)
	}
	return err
}
