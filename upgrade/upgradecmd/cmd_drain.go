package upgradecmd

import (
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/leaderlast/leaderlast/internal/reasons"
	"github.com/leaderlast/leaderlast/upgrade/api"
	"github.com/leaderlast/leaderlast/upgrade/internal/state/situation"
	"github.com/leaderlast/leaderlast/upgrade/upgradecmd/internal/term"
)

// withdrawTimeout is how long a drain that has timed out or was interrupted tries to undo its request.
const withdrawTimeout = 5 * time.Second

// needsMemberName refuses a drain that could reserve the absence of another machine than the one that will be stopped.
const needsMemberName = "name the member to drain, as in \"drain m2\": through an endpoint, another machine may " +
	"answer; status lists the names"

func (t *tree) drain() *cobra.Command {
	cmd := leaf("drain [MEMBER]", "Wait until a member may be stopped, for example for a reboot",
		`Take a member out of service, after confirmation, and reserve its absence. It
exits with 0 once the others can spare that member, so "drain --yes && reboot"
is safe on all machines at once. Until then it waits, within --timeout, and says
for whom.

Over the server's local socket, MEMBER defaults to that server. Through an
endpoint it is required, because another machine may answer.

A drained member fails its health route and does not lead, but serves until it
is stopped. Other drains, restarts and upgrades wait until it has restarted and
is healthy, or until "cancel" returns it to service.

A standalone server, or one of two voters, requires --allow-outage.`)
	cmd.ValidArgsFunction = t.completeMembers(func(m api.StatusMember) bool { return m.Healthy })
	cmd.RunE = t.verb(jsonLines, runDrain)
	return cmd
}

// runDrain implements the drain command. It waits until the member may be stopped, and its absence is reserved.
func runDrain(ctx context.Context, s *session, args []string) error {
	switch {
	case len(args) > 1:
		return usagef("drain takes one member at a time")
	case len(args) == 1 && args[0] == "": // typically an unset variable
		return usagef("the member's name is empty")
	case len(args) == 0 && !s.mayUseLocalSocket():
		return usagef(needsMemberName)
	}

	c, before, err := s.begin(ctx, nil, "")
	if err != nil {
		return err
	}
	// Only the connection shows whether the application's default endpoint stands for a local socket.
	if len(args) == 0 && !s.liveness.overSocket.Load() {
		return usagef(needsMemberName)
	}

	opt := s.drainOptionsFor(args, &before)
	d := &drain{s: s, c: c, opt: opt, before: before}
	d.warn(&before)

	name := term.Clean(opt.Member)
	err = s.confirm(ctx, confirmation{
		required:     "confirmation is required to drain " + name,
		withYesIntro: "To confirm without a terminal",
		question:     "Drain " + name + "? [y/N] ",
	})
	if err != nil {
		return err
	}

	s.reporter.Doing("draining " + name)
	if err := s.repeatWhile(ctx, reasons.DrainPending, d.request); err != nil {
		d.abandon(ctx)
		return err
	}

	// Nothing may fail or take long from here on, because the reservation stands.
	s.ignoreOutputFailure()
	s.done("drained", name+" may be stopped now; its absence is reserved until it has restarted and is healthy",
		map[string]any{"member": opt.Member})
	return nil
}

// mayUseLocalSocket reports whether the command has only the application's one default endpoint.
func (s *session) mayUseLocalSocket() bool {
	return len(s.endpoints) <= 1 && slices.Equal(s.endpoints, endpointList(s.Endpoints))
}

// drainOptionsFor returns the request to drain the member named in args, or else the one that has responded.
// The server refuses a drain after a failed restart, so Follows exempts one that ended before this command began.
func (s *session) drainOptionsFor(args []string, before *api.Status) api.DrainOptions {
	opt := api.DrainOptions{
		Member: before.ObservedBy, Skip: s.runOptions.Skip, AllowOutage: s.runOptions.AllowOutage, Follows: "none",
	}
	if len(args) == 1 {
		opt.Member = args[0]
	}
	if last := before.RollingRestart; last != nil && !last.InProgress() {
		opt.Follows = last.ID
	}
	return opt
}

// A drain is the state of one drain command.
type drain struct {
	s      *session
	c      client
	opt    api.DrainOptions
	before api.Status // from the start of the command

	warned  []string
	waitFor string // the last cause of the wait
	unsure  bool   // a request got no answer, and so may have made the reservation
}

// request asks the server once whether the member may be stopped, and returns nil if it may.
func (d *drain) request(ctx context.Context) error {
	err := d.c.Drain(ctx, d.opt)
	unanswered := isConnection(err) || ctx.Err() != nil
	if err != nil && unanswered {
		d.unsure = true // the server may have made the reservation all the same
	}

	if refusal := asRefusal(err); refusal != nil && refusal.Reason == reasons.DrainPending {
		d.recordWait(ctx, refusal)
	}
	return err
}

// recordWait stores in d.waitFor why the drain is pending. If that cause is new and concerns the member to drain, it
// checks for warnings again: a run may have ended during the wait, and its release is then under observation.
func (d *drain) recordWait(ctx context.Context, pending *api.Refusal) {
	if pending.Message == d.waitFor {
		return
	}
	d.waitFor = pending.Message

	if pending.Member != d.opt.Member {
		return
	}
	if now, err := d.c.Status(ctx); err == nil {
		d.warn(&now)
	}
}

// warn prints what the operator should know before the member is stopped in the state now, unless it has done so before.
func (d *drain) warn(now *api.Status) {
	for _, text := range drainWarnings(now, d.opt.Member) {
		if !slices.Contains(d.warned, text) {
			d.warned = append(d.warned, text)
			d.s.warn(term.Clean(text))
		}
	}
}

// drainWarnings returns the reasons to think twice before member is stopped in the state s.
func drainWarnings(s *api.Status, member string) (texts []string) {
	if situation.RestartFailed(s) {
		texts = append(texts, "the last "+situation.RestartName(s.RollingRestart)+" has failed, and its cause may also "+
			"break the next start of "+member+": "+s.RollingRestart.Result)
	}

	observed := false
	for _, m := range s.Members {
		if m.ID == member && m.AtPath == api.AtPathOther {
			texts = append(texts, "the file on "+member+" is not the running binary; its next start runs that file")
		}
		if inBakeTime(m) || m.Observation != nil {
			observed = true
		}
	}

	// While a run is in progress, this warning is left for later: recordWait checks again as the drain waits.
	if observed && !situation.Working(s) {
		texts = append(texts, "the running release is still under observation: a reboot may hide its faults or be "+
			"taken for one, and a rollback may have to wait for "+member)
	}
	return texts
}

// abandon withdraws the drain of a command that has not succeeded, and sets the message that describes what remains.
func (d *drain) abandon(ctx context.Context) {
	// If the command was not interrupted and every request got an answer, the server has refused the drain.
	if ctx.Err() == nil && !d.unsure {
		return // there is nothing to withdraw
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), withdrawTimeout)
	defer cancel()

	lines := []string{"Do not stop " + term.Clean(d.opt.Member) + "."}
	if d.waitFor != "" {
		lines = append(lines, "It was waiting: "+term.Clean(d.waitFor)+".")
	}

	check := "Check:  " + d.s.tree.hint(d.s.cmd, "status")
	err := d.withdraw(ctx)
	switch {
	case err != nil:
		lines = append(lines, "The drain could not be withdrawn. It ends automatically, unless it was already reserved.", check)
	case d.reservedBefore():
		lines = append(lines, "This command has not ended the reservation of the earlier drain.", check)
	default:
		lines = append(lines, "This command has left no reservation.")
	}
	d.s.onInterrupt(lines...)
}

// reservedBefore reports whether the member's absence was already reserved when the command began.
func (d *drain) reservedBefore() bool {
	return situation.Holder(d.before.RollingRestart) == d.opt.Member
}

// withdraw ends the member's drain, including a reservation that this command has made without learning of it. One from
// before the command stays, since the machine may be about to reboot.
func (d *drain) withdraw(ctx context.Context) error {
	member := d.opt.Member
	err := d.c.Drain(ctx, api.DrainOptions{Member: member, Withdraw: true})
	if err != nil || !d.unsure || d.reservedBefore() {
		return err
	}

	now, err := d.c.Status(ctx)
	if err != nil || situation.Holder(now.RollingRestart) != member {
		return err
	}
	return d.c.CancelRestart(ctx, now.RollingRestart.ID)
}
