package reasons

// Command-line errors. [refusal]
const (
	// The arguments or flags are invalid.
	Usage = "Usage" // See `--help`.
	// A local file cannot be used.
	File = "File" // Check its path and permissions.
	// The command has no credentials for the server.
	NoLogin = "NoLogin" // Run it as the server's user, or pass `--token-file`.
	// No server uses this upgrade directory.
	NoServer = "NoServer" // Start the server, or specify its directory as the message describes.
	// The server on this machine has [no process left](supervisors.md#a-server-that-stays-down).
	ServerDown = "ServerDown" // Fix the cause that its output shows, and start it.
	// The confirmation prompt was not answered with yes.
	NotConfirmed = "NotConfirmed" // Confirm, or pass `--yes`.
	// A check that the command ran beforehand blocks the upgrade.
	NotReady = "NotReady" // Fix the problem that the [check](#checks) reports, or skip the check.
	// The run that you were watching failed or was rolled back, for an unknown reason.
	Failed = "Failed" // Check `status`.
	// The command was interrupted, for example by Ctrl-C. The message reports what continues on the servers.
	Interrupted = "Interrupted" // Repeat the command, or run `status --watch`.
	// The command received SIGTERM. The message reports what continues on the servers.
	Terminated = "Terminated" // Repeat the command, or run `status --watch`.
	// The command timed out. The message reports what continues on the servers.
	TimedOut = "TimedOut" // Repeat the command, or run `status --watch`.
)
