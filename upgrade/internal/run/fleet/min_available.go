package fleet

import (
	"fmt"
	"io/fs"
	"strconv"
	"strings"
)

// MinAvailable parses setting, and returns a function that maps the size of the fleet to the number of other members
// that must serve while one restarts. The setting is a number, a percentage such as "75%" (rounded up), or "" for half
// (rounded down). Only a number can keep the sole member of a fleet from restarting.
func MinAvailable(setting string) (func(members int) int, error) {
	digits, isPercentage := strings.CutSuffix(strings.TrimSpace(setting), "%")
	if digits == "" && !isPercentage {
		return func(members int) int { return members / 2 }, nil
	}

	n, err := strconv.Atoi(strings.TrimSpace(digits))
	tooHigh := isPercentage && n > 99
	if err != nil || n < 0 || tooHigh {
		return nil, fmt.Errorf(
			"%.40q is neither a number of servers, such as 3, nor a whole percentage below 100%%, such as 75%%: %w",
			setting, fs.ErrInvalid)
	}

	if !isPercentage {
		return func(int) int { return n }, nil
	}
	return func(members int) int {
		if members <= 1 {
			return 0
		}
		return (members*n + 99) / 100
	}, nil
}
