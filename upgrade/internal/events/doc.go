// Package events tells the application that a run has ended.
package events
