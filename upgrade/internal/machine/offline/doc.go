// Package offline lets a command learn about the server on its machine without that server's help: where its upgrade
// directory is, and what state it is in while it does not respond.
//
// The sources are the journal, the plan that put-back would carry out, and the file .NAME.started, which the server
// writes next to its binary. That file is only a hint. It is never synced, and a failure to write it is ignored.
package offline
