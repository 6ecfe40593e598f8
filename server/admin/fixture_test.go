package admin

import (
	"time"
)

const (
	second     = int64(time.Second)
	testsBegin = 1_767_226_600_000 // unix ms
)
