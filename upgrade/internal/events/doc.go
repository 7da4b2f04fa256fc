// Package events notifies the application of what has happened in the cluster. The end of a run goes to the hook Ended,
// and news of the feed and the bake time go to Notify. Package notify has a webhook for each.
//
// Of an end only the coordinator notifies, with growing pauses, until the hook returns nil or ErrGivenUp. Then it writes the ID
// of the run into its field told, so that no other process notifies again. A program of an earlier version keeps that
// field. If the coordinator changes in between, the next one goes on, so delivery is at least once.
package events
