// Package events notifies the application of events in the cluster. The result of a run goes to the Ended hook, and
// everything else to Notify. Package notify provides a webhook for each.
//
//	messages.go           the notifications for a run
//	outbox.go             the key in the record that holds undelivered notifications
//	notifier.go           filling the outbox
//	deliver_and_retry.go  emptying the outbox; retries
//	notices.go            notifications about the feed, the bake time, damage and the fleet, which bypass the outbox
//	installation.go       the name of the sender
//
// # Rules
//
//   - The coordinator adds the messages of a run to the outbox. So does a member that is about to replace or remove
//     that run. If the outbox cannot be written, the messages stay in memory, and the upgrade continues.
//   - Messages come only from the current run, never from the history. A newly added hook is therefore notified of at
//     most one earlier run.
//   - Only the coordinator delivers, oldest first and with backoff, until the hook returns nil or [ErrGivenUp]. A new
//     coordinator continues the delivery, so each message is delivered at least once.
//   - runstate.Run.Told records that a run's result was delivered, so that no member queues it again.
//   - Without a hook, nothing is read or written.
package events
