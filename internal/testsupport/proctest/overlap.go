package proctest

import (
	"flag"
	"strconv"
)

// Overlap lets n parallel tests run at once, regardless of the number of cores, unless -parallel is given. It is for
// packages whose tests mostly wait. Call it in TestMain, after [flag.Parse].
func Overlap(n int) {
	asked := false
	flag.Visit(func(f *flag.Flag) { asked = asked || f.Name == "test.parallel" })
	if !asked {
		flag.Set("test.parallel", strconv.Itoa(n))
	}
}
