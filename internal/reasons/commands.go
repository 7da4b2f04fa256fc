package reasons

// Why a command ends, where no server has given a reason.
const (
	// The command line is wrong.
	Usage = "Usage"
	// A local file cannot be used.
	File = "File"
	// The command has no login for the server.
	NoLogin = "NoLogin"
	// No server was found that uses this directory for upgrades.
	NoServer = "NoServer"
	// The question was not answered with yes.
	NotConfirmed = "NotConfirmed"
	// The checks that the command ran first found something that blocks the upgrade.
	NotReady = "NotReady"
	// The run that was watched failed or was rolled back, and its own reason is not known.
	Failed = "Failed"
	// The command was interrupted, by Ctrl-C for example.
	Interrupted = "Interrupted"
	// The command got SIGTERM.
	Terminated = "Terminated"
	// The time limit of the command was reached.
	TimedOut = "TimedOut"
)
