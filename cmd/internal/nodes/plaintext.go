package nodes

import (
	"cmp"
	"fmt"

	"ticketing.internal/auth"
)

// PlaintextVariable is set while a cluster changes to TLS. A command that has it also talks to nodes without TLS.
const PlaintextVariable = "TICKETING_ALLOW_PLAINTEXT"

// AllowsPlaintext reads PlaintextVariable. With an error, it returns false.
func AllowsPlaintext(env auth.Environment) (bool, error) {
	value := cmp.Or(auth.CleanValue(env[PlaintextVariable]), "no")
	allows, err := auth.ParseBool(value)
	if err != nil {
		return false, fmt.Errorf("%s=%.40q: %w", PlaintextVariable, value, err)
	}
	return allows, nil
}
