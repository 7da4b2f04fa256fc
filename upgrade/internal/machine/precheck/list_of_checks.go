package precheck

import (
	"time"

	"github.com/leaderlast/leaderlast/upgrade/api"
)

// list returns all checks in the order in which they are run and shown. A check is skippable if the upgrade
// automatically undoes any harm from ignoring it, or if the operator may know better.
func (p Machine) list() []prereq {
	return []prereq{
		// The server and its binary.
		{id: Enabled, severity: api.Blocker, title: "Upgrades are enabled.",
			why: "a server may be configured to keep its version, or lack what an upgrade needs", run: p.enabled},
		{id: "binary-path", severity: api.Blocker, title: "The server can locate its own binary.",
			why: "an upgrade replaces the file that is running", run: p.binaryPath},
		{id: Journal, severity: api.Blocker, title: "The journal next to the binary can be read.",
			why: "it records the progress of an upgrade on this machine, and which releases are refused", run: p.journal},
		{id: "binary-unchanged", severity: api.Blocker, title: "The running binary is the file on disk.",
			why: "a file installed by other means would be overwritten, and could not be restored",
			run: p.binaryUnchanged},
		{id: "file-system", severity: api.Blocker, title: "The file system of the binary is writable and allows execution.",
			why: "the new binary is prepared and started in the directory of the old one", run: p.fileSystem},
		{id: "dir-writable", severity: api.Blocker, title: "The server can create files next to its own binary.",
			why: "the new binary is installed by a rename in that directory", run: p.dirWritable},
		{id: "file-writable", severity: api.Blocker, title: "The server can replace its own binary.",
			why: "a rename replaces the old file, and write permission on the directory is not always enough for that", run: p.fileWritable},
		{id: "previous-kept", severity: api.Blocker, title: "The file names that an upgrade uses are available.",
			why: "the new and the previous binary are stored under those names", run: p.previousKept},

		// File capabilities.
		{id: "capability-method", severity: api.Blocker, limit: 10 * time.Second, title: "File capabilities can be copied to the new binary.",
			why: "the new binary needs the same capabilities as the old one", run: p.capabilityMethod},
		{id: "no-new-privileges", severity: api.Blocker, skippable: true, title: "File capabilities take effect here.",
			why: "no-new-privileges keeps sudo from working and file capabilities from being granted", run: p.noNewPrivileges},

		// Free space, and the copy of the data.
		{id: "dir-space", severity: api.Blocker, skippable: true, title: "There is enough free space next to the binary.",
			why: "the new binary and a copy of the old one are stored there at the same time", run: p.dirSpace},
		{id: "store-space", severity: api.Blocker, skippable: true, title: "There is enough free space in the archive store.",
			why: "the archive and its unpacked files are stored there", run: p.storeSpace},
		{id: DataCopy, severity: api.Blocker, skippable: true, title: "The data can be copied.",
			why: "the copy is restored for the current binary if the new one damages the data", run: p.dataCopy},
		{id: DataHook, severity: api.Blocker, skippable: true, title: "A hook vouches for the data after a rollback.",
			why: "an older binary often opens a migrated database without an error, and damages it", run: p.dataHook},

		// The release.
		{id: "archive-platform", severity: api.Blocker, title: "The archive has a binary for this machine.",
			why: "nothing else can be installed here", run: p.archivePlatform},
		{id: "archive-files", severity: api.Warning, skippable: true, title: "All files of the archive are installed.",
			why: "a file that is left out keeps the content of an earlier release", run: p.archiveFiles},
		{id: FailedBefore, severity: api.Blocker, skippable: true, title: "The new binary was not rolled back here before.",
			why: "a binary that has failed on this machine is likely to fail again", run: p.failedBefore},
		{id: Withdrawn, severity: api.Blocker, skippable: true, title: "The feed has not withdrawn the release.",
			why: "a withdrawn release has a known defect", run: p.withdrawn},

		// Others that use or manage the binary.
		{id: Container, severity: api.Blocker, skippable: true, title: "The binary does not belong to a container image.",
			why: "a file replaced inside a container is lost when the container is recreated", run: p.container},
		{id: "binary-shared", severity: api.Blocker, skippable: true, title: "No other server runs from the same file.",
			why: "that server would switch to the new binary at its next restart, outside the upgrade", run: p.binaryShared},
		{id: InPackage, severity: api.Warning, skippable: true, title: "The binary is not managed by dpkg or rpm.",
			why: "the next package upgrade would overwrite the binary", run: p.binaryInPackage},

		// The restart.
		{id: Restarts, severity: api.Blocker, skippable: true, title: "The server can be restarted.",
			why: "the new binary runs only after a restart", run: p.restartMethodAndTLSFiles},
		{id: "restart-effects", severity: api.Warning, skippable: true, title: "No side effect of the restart was detected.",
			why: "a restart cannot stop or pass on every child process, connection, socket and lock", run: p.restartEffects},
		{id: api.CheckNextStart, severity: api.Blocker, skippable: true, title: "The server reports that it could restart.",
			why: "whatever keeps the new binary from starting would also stop the old one after a rollback", run: p.nextStart,
			overdue: p.nextStartOverdue},
		{id: api.CheckRestartPolicy, severity: api.Blocker, skippable: true,
			title: "The server is restarted if it exits.",
			why:   "a new binary that crashes is rolled back at its next start", run: p.restartPolicy},
		{id: FailedStart, severity: api.Warning, skippable: true, title: "The cost of a failed start is known.",
			why: "a release is rolled back only once it has used up its time or its starts", run: p.failedStart,
			overdue: func(string) finding { return finding{Result: omitted} }},

		// The running server and the new binary. These checks enforce their own time limits.
		{id: ServerReady, severity: api.Blocker, skippable: true, limit: -1, title: "The server is ready.",
			why: "an existing problem would be mistaken for a failure of the new binary", run: p.serverReady},
		{id: Starts, severity: api.Blocker, limit: -1, title: "The new binary starts on this machine.",
			why: "a binary that does not start would leave the member down until it is rolled back", run: p.newBinaryStarts},
		{id: api.CheckLibrary, severity: api.Blocker, limit: -1, title: "The new binary's library is recent enough.",
			why: "this version cannot hand its work to a much older one", run: p.libraryVersion},
		{id: NextUpgrade, severity: api.Blocker, skippable: true, limit: -1, title: "The new binary can be upgraded.",
			why: "a binary that cannot take the next release has to be replaced manually", run: p.nextUpgrade},
	}
}
