//go:build !race

package decide

const modelRace = false
