// Package screen renders statuses, checks, plans and the progress of a watch, for terminals and for scripts. It has no
// flags and no client, and leaves the meaning of a status to package situation. It escapes all text from a server.
package screen
