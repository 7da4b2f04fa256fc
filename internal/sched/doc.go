// Package sched keeps the library's work from starving the goroutines of the application.
//
// A goroutine keeps its processor (one of GOMAXPROCS) during a system call, unless the call outlasts a tick of the
// runtime's monitor, which is up to 10 ms. And a processor looks at the network only when it has nothing else to run.
// So goroutines that copy, hash and sync in short steps can hold all processors, and requests wait while the cores are
// idle. See retake and findRunnable in runtime/proc.go.
//
// So every loop that reads an archive or a binary does so through [Yielding], which lets the application run after
// each millisecond of work.
//
// [ReserveThreads] lets the watchdog and the standby survive a release that uses up the limit on threads.
package sched
