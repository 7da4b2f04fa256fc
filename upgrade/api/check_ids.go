package api

// These are the IDs of the checks of one machine that an operator may have reason to skip. See also [CheckNextStart].
const (
	CheckFailedBefore  = "failed-before"     // the new binary has not been rolled back on this machine before
	CheckWithdrawn     = "archive-withdrawn" // the feed has not withdrawn the release
	CheckServerReady   = "server-ready"      // the server passes its Ready hook before the upgrade
	CheckRestartPolicy = "restart-policy"    // the supervisor restarts the server when it exits
	CheckNextUpgrade   = "next-upgrade"      // the new binary could be upgraded again
)
