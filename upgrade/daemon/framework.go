package daemon

import (
	"context"
	"errors"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/deferred"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd"
)

// A framework holds the channels by which Main and Run each learn that the other has ended.
type framework struct {
	returned chan struct{} // closed when the function that Main runs has returned
	err      error         // its result, once returned is closed
	result   chan error    // receives the result of Run

	deferred *deferred.Calls // those of the caller of Main
}

// frameworkGrace is how long a restart waits for the function that Main runs to return. Clients wait meanwhile, and
// some frameworks never return.
const frameworkGrace = time.Second

// Main runs start, the main function of a framework, such as the Execute method of a cobra command. Where the framework
// begins to serve, call [Server.Listen] and then [Server.Start]. Main returns the errors of start and of [Server.Run].
//
// Main keeps the process alive during a restart, even if start returns because its server was shut down. If start
// returns at any other time, Main stops Run and waits for it. If Run fails, Main returns immediately. If a signal stops
// Run, Main waits up to [Config.ShutdownTimeout] for start.
//
// Unless Upgrade.Stop is set, a restart gives start a second to return, and then runs the deferred calls of main.
//
// With [Config.Data], call [Server.Boot] yourself before the framework opens the data.
func (s *Server) Main(start func() error) error {
	f := &framework{returned: make(chan struct{}), result: make(chan error, 1), deferred: s.service.NewDeferredCalls()}
	s.mu.Lock()
	calledTooLate := s.running
	s.framework = f
	s.mu.Unlock()
	if calledTooLate {
		return errors.New("daemon: Run was called before Main; call Start from the function that Main runs")
	}

	go func() {
		defer close(f.returned)
		f.err = start()
	}()

	// In a restart, this precedes the deferred calls of main, which may close what the framework uses.
	defer func() {
		if f.deferred.Restarting() {
			select {
			case <-f.returned:
			case <-time.After(frameworkGrace):
			}
		}
	}()
	return f.deferred.Park(func() error { return s.awaitFramework(f) })
}

// awaitFramework waits until the framework and Run have returned, and returns the result of Main.
func (s *Server) awaitFramework(f *framework) error {
	select {
	case <-f.returned:
		return s.afterFramework(f)
	case runErr := <-f.result:
		if runErr != nil {
			return runErr
		}
	}

	// Run has returned nil first, which means that a signal has stopped it. Give the framework time to return too.
	select {
	case <-f.returned:
		return f.err
	case <-time.After(s.settings().ShutdownLimit()):
		return nil
	}
}

// afterFramework completes Main if the framework has returned before Run has. It waits for Run, if that was
// started.
func (s *Server) afterFramework(f *framework) error {
	if s.shuttingDown() && s.service.InHealthDelay(s.settings()) {
		s.Upgrade.Logger.Warn("the framework returned before the Health route had answered 503 for HealthDelay; " +
			"call AwaitDrain before the framework closes its port or database")
	}

	// At Ctrl-C, a framework may return before an upgrade command has its exit code.
	s.command.Lock()
	defer s.command.Unlock()

	s.mu.Lock()
	running := s.running
	s.mu.Unlock()
	if !running {
		return f.err
	}
	return errors.Join(f.err, <-f.result)
}

// Start calls [Server.Run] in the background, for a framework that runs its own server under [Server.Main]. Main
// returns the result of Run.
func (s *Server) Start() error {
	s.mu.Lock()
	withoutMain := s.framework == nil
	s.mu.Unlock()
	if withoutMain {
		return errors.New("daemon: Start is for a framework that Main runs; without one call Run")
	}

	f, err := s.begin()
	if err != nil {
		return err
	}
	go s.run(context.Background(), f, f.deferred)
	return nil
}

// asServer returns a serve function that blocks until the framework returns or ctx, the context of Run, is done. Run
// thereby shuts down when the application's framework does, as it would for any server. If a signal made the framework
// return, the function also waits for that signal to cancel ctx. Otherwise the exit would not count as requested, and a
// binary on trial would be charged with a crash.
func (f *framework) asServer(ctx context.Context) func() error {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, func() { signal.Stop(signals) })

	return func() error {
		select {
		case <-f.returned:
		case <-ctx.Done():
		}

		signal.Stop(signals) // returns when all signals are delivered
		if len(signals) > 0 {
			<-ctx.Done()
		}
		return nil
	}
}

// AwaitDrain blocks during a shutdown until the [Server.Health] route has returned 503 for [Config.HealthDelay], and
// this member has left its fleet. It is for a framework that handles SIGTERM or SIGINT itself: call it after the
// signal, before the framework closes its port or database. The stop functions may then run concurrently with the
// framework's shutdown.
//
// AwaitDrain never starts a shutdown. It returns immediately unless [Server.Run] is running and has been asked to stop,
// and it never blocks a stop function or Upgrade.Stop. You may call it any number of times, from any goroutine.
func (s *Server) AwaitDrain() {
	if s.shuttingDown() {
		select {
		case <-s.shutdown.Load().over.Done():
		case <-s.Sockets.Exec().Control.Draining(): // closed before the first stop function runs
		}
	}
}

// A shutdown tracks the end of Run.
type shutdown struct {
	run     context.Context
	signals chan os.Signal  // never read
	over    context.Context // done once Run has returned or called Upgrade.Stop
}

// trackShutdown watches for SIGTERM and SIGINT, so that AwaitDrain can detect a shutdown and wait for its drain. It
// does so until release is called. ctx is the context of Run. It wraps *stop, the Upgrade.Stop hook, so that AwaitDrain
// never blocks inside that hook.
func (s *Server) trackShutdown(ctx context.Context, stop *func(context.Context) error) (release func()) {
	over, markOver := context.WithCancel(context.Background())
	if hook := *stop; hook != nil {
		*stop = func(ctx context.Context) error {
			markOver()
			return hook(ctx)
		}
	}

	state := &shutdown{run: ctx, signals: make(chan os.Signal, 1), over: over}
	signal.Notify(state.signals, os.Interrupt, syscall.SIGTERM)
	s.shutdown.Store(state)

	return func() {
		markOver()
		signal.Stop(state.signals)
	}
}

// shuttingDown reports whether Run has been asked to end, and has not returned. The application may receive a signal
// before the context of Run is cancelled, so this looks for the signal itself.
func (s *Server) shuttingDown() bool {
	flush := make(chan os.Signal, 1)
	signal.Notify(flush, syscall.SIGTERM)
	signal.Stop(flush) // returns when all signals are delivered

	state := s.shutdown.Load()
	if state == nil || state.over.Err() != nil {
		return false
	}
	return len(state.signals) > 0 || state.run.Err() != nil
}

// Command returns the "upgrade" command with its subcommands, to add to your cobra tree with AddCommand. This is
// optional, because [New] runs the commands anyway. Once added, they appear in your help and may follow your root
// flags.
//
// A command that fails exits the process with its own exit code, because frameworks discard a command's error or always
// exit with 1.
func (s *Server) Command() *cobra.Command {
	group := s.settings().Command()
	flagError := group.FlagErrorFunc()
	group.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error { return exitOn(flagError(cmd, err)) })
	s.keepExitCodes(group)
	return group
}

// keepExitCodes wraps cmd and its subcommands, so that a failure exits the process with the command's exit code.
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

// exitOn exits the process if err carries an exit code, and otherwise returns err. The command has already printed it.
func exitOn(err error) error {
	if exit, ok := errors.AsType[*upgradecmd.ExitError](err); ok {
		os.Exit(exit.Code)
	}
	return err
}
