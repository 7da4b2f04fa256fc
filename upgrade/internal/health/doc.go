// Package health knows whether the application in this process is ready to serve.
package health
