// Package screen renders statuses, checks, plans and the progress of a watch, for terminals and for scripts. It has no
// flags and no client, and leaves the meaning of a status to the server. It escapes all text from a server.
//
// A brief screen (term.View.Brief) is the abridged output for a large cluster. Plain output (term.Style.Plain) is
// line-oriented, for scripts and logs. A member is in flight during its turn in a run.
package screen
