// Package recovery has the tests behind docs/reference/recovery.md. They upgrade the server of package testapp, and
// disturb whatever recovers it: through its terminal, signals, resources and files.
package recovery
