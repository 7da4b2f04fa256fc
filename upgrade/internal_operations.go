package upgrade

import "github.com/leaderlast/leaderlast/upgrade/internal/state/peerapi"

// Internal returns the operations with which package httpapi serves the other members. It is not for applications, and
// its result may change in any version.
func (o *Orchestrator) Internal() peerapi.Operations { return internalOperations{o} }

// internalOperations implements peerapi.Operations, and keeps those methods out of the API of an Orchestrator.
type internalOperations struct{ *Orchestrator }
