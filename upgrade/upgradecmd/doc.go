// Package upgradecmd provides the operator's upgrade commands for any application that uses cobra:
//
//	root.AddCommand(upgradecmd.New(upgradecmd.Config{Product: "kvd"}))
//	os.Exit(upgradecmd.Execute(ctx, root))
//
// "kvd upgrade FILE" then checks, uploads, starts and watches an upgrade. The subcommands are:
//
//	check, plan, stage, start, status, history,
//	available, latest, auto, restart, drain, cancel,
//	pause, resume, retry, rollback, commit, unstage    call a server through package httpapi
//	put-back                                           rolls back a hung or crashing server on this machine
//	repaired                                           declares this machine's damaged replica repaired
//	keygen, pack, sign, inspect                        create and examine releases, without a server
//	publish, feed                                      write and edit the release feed for automatic updates
//
// Set [Config.Connect] to have the commands find your server and log in automatically.
//
// # Output
//
// Results and permanent lines go to stdout. The live display, prompts and errors go to stderr, so redirecting stdout
// gives a clean log alongside the live display. Color is enabled separately for each stream. Text from a server is
// escaped, so that its control characters never reach the terminal.
//
//	--progress=tty     one line for each step, and below them one live line with what is
//	                   happening now
//	--progress=plain   one line for each step, with its time in UTC, and at least one a minute.
//	                   This is the default for a pipe, TERM=dumb and ACCESSIBLE
//	--progress=none    only results
//	-o json            one JSON document on stdout; for commands that watch, one JSON object per
//	                   line, the last of type "result" with the exit code
//
// With -o json, every error has a kind, a reason and a remedy, including Ctrl-C, an expired --timeout and invalid
// arguments.
//
// If the reader of the output goes away, a command finishes its work and exits with its usual code. Only status ends
// there, by SIGPIPE.
//
// Above 20 members, the output shows counts, and lists only members that are upgrading or have problems. --all lists
// every member.
//
// # Watching
//
// The upgrade runs on the server, and watching it changes nothing, so you can stop and resume watching at any time. A
// watch continues when the server restarts; in a cluster it fails over to another member, even if only one endpoint was
// given. It prints each line of the upgrade's event log once and in order. Above 20 members, it prints only the waves
// and the first failures.
//
// A command that reaches its server through a Unix socket also looks for that server's processes. It ends with
// [CodeNeedsHands] and the server's last output once there has been none for 30 seconds, unless a supervisor may still
// restart the server. A command that gets no answer at all reports what the journal on this machine knows.
//
// # Exit codes
//
// All commands use the same exit codes; see [CodeOK] and the constants after it. An upgrade that failed or was rolled
// back never exits with 0.
//
// # Source layout
//
// Each operator's command is in cmd_VERB.go (resume in cmd_pause.go, unstage in cmd_cancel.go, available in
// cmd_latest.go), and the release commands are in internal/release. cmd_upgrade_file.go has "upgrade FILE", group.go
// the parent command, options.go the common flags, exit_codes.go the exit codes, and abridge_output.go the rule for
// large clusters. watch.go follows a run, and watch_end.go reports its result. The server says what a status means,
// and internal/screen renders that and the progress of a watch. run_flags.go derives the run options from
// rollout.Options.Table. repeated_flags.go and unused_flags.go report flags that are repeated or have no effect, and
// auto_restrictions.go an update policy that is loosened. local_server.go detects that a local server is down, and
// server_down.go reports it from the journal.
package upgradecmd
