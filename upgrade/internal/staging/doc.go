// Package staging owns this member's archive store.
package staging
