// Package events notifies the application of what has happened in the cluster. The end of a run goes to the hook Ended, and
// all else to Notify. Package notify has a webhook for each.
//
//	messages.go  what there is to tell of a run
//	outbox.go    the key of the record that holds what is not delivered yet
//	notifier.go  who fills the outbox and who empties it; retries
//	notices.go   news of the feed, the bake time and the fleet, which their senders remember themselves
//	installation.go  the name of the sender
//
// # Rules
//
//   - The coordinator puts the messages of a run into the outbox. So does whoever replaces or removes that run, before
//     doing so. No upgrade waits for an outbox that cannot be written: the messages stay in memory meanwhile.
//   - Only the run on record is looked at, never the history. So a hook that is new hears of one earlier run at most.
//   - Only the coordinator delivers, oldest first, with growing pauses, until the hook returns nil or ErrGivenUp. If the
//     coordinator changes in between, the next one goes on, so delivery is at least once.
//   - An earlier version knows no outbox, and goes by the field told of the run. So that field is written and obeyed too.
//   - Without a hook nothing is read or written.
package events
