package failure

import (
	"errors"
	"testing"
)

func TestAddressesWithTheSameObstacleAreNamedTogether(t *testing.T) {
	list := Obstacles{
		errors.New("connect to a:1: authentication failed: another secret"),
		errors.New("b:1: connected, and does not serve"),
		errors.New("connect to [::1]:1: authentication failed: another secret"),
		errors.New("d:1: connected, and does not serve"),
		errors.New("no colon"),
	}
	const want = "connect to a:1, [::1]:1: authentication failed: another secret; " +
		"b:1, d:1: connected, and does not serve; no colon"
	if got := list.Error(); got != want {
		t.Errorf("the error is %q", got)
	}
}
