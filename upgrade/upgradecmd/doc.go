// Package upgradecmd has the operator's commands, for any program with cobra:
//
//	root.AddCommand(upgradecmd.New(upgradecmd.Config{Product: "kvd"}))
//	os.Exit(upgradecmd.Execute(ctx, root))
//
// Now "kvd upgrade FILE" checks, uploads, starts and watches an upgrade. There are more
// commands:
//
//	check, plan, stage, start, status, history,
//	available, latest, auto, cancel,
//	pause, resume, retry, rollback, commit, unstage  speak to a server, through package httpapi
//	put-back                                         works on the machine of a server that hangs or crashes
//	repaired                                         works on the machine of a member whose replica was damaged
//	keygen, pack, sign, inspect                      make and read releases, and need no server
//	publish, feed                                    write and change the feed that servers follow
//
// With Config.Connect they find your server, and log in, by themselves.
//
// # Output
//
// Results, and lines that stay, go to stdout. What is redrawn, questions and errors go to
// stderr. So if you redirect stdout, you get a clean log beside a live view. Colours are decided
// for each of the two. Text from a server is escaped: none of its control characters reaches
// the terminal.
//
//	--progress=tty    redraws the last lines, at most ten times a second; the alternate screen
//	                  is never used
//	--progress=plain  one line for each step, with its time in UTC, and at least one a minute.
//	                  This is the default for a pipe, TERM=dumb and ACCESSIBLE
//	--progress=none   only results
//	-o json           one JSON document on stdout; for commands that watch, one JSON object a
//	                  line, the last of type "result" with the exit code
//
// With -o json every error has kind, reason and remedy, also Ctrl-C, a --timeout and wrong arguments.
//
// Above 20 members every screen has counts, and rows only for members in flight or in trouble; --all shows all. See brief.go.
//
// # Watching
//
// The upgrade runs in the server, and a watch only looks. You can end it and begin it again at any
// time. It goes on when the server restarts; in a cluster it then uses another member, even if only
// one endpoint was named. It prints each line of the transcript once and in order; above 20 members, the
// waves and the first failures in their place.
//
// # Exit codes
//
// The same number means the same for every command: see [CodeOK] and the others. An upgrade that
// failed, or was put back, never ends with 0.
//
// # Where to read on in the source
//
// Each operator's command is in cmd_VERB.go (resume in cmd_pause.go, unstage in cmd_cancel.go), and the release
// commands are in internal/release. group.go has "upgrade FILE", options.go the common flags, and exit.go the
// exit codes. Package situation decides what a status means, and internal/screen renders it and the
// progress of a watch. run_flags.go derives the run options from rollout.Options.Table. repeated.go and unused.go
// report flags that are repeated or have no effect.
package upgradecmd
