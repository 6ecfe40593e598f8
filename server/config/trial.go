package config

import (
	"slices"

	"ticketing.internal/auth"
)

// TrialNote returns the line that a trial server logs in place of warnings, or "" if the server is no trial. A trial
// server has no state directory and no client secret, listens only on loopback, and has no known supervisor that would
// restart it. A server whose log level would hide the line is no trial either.
func (c *Config) TrialNote() string {
	reachable := slices.ContainsFunc(c.ports(), func(p port) bool { return exposed(p.address) })
	configured := c.StateDir != "" || len(c.Tokens) > 0 || c.LogLevel == "warn" || c.LogLevel == "error"
	if configured || reachable || c.supervised || c.NotifySocket != "" {
		return ""
	}
	return "this server is for trying things out: a real installation needs TICKETING_STATE_DIR, so that a restart " +
		"grants no key twice (docs/operation/install.md)"
}

// isSupervised reports whether systemd, Kubernetes or supervisord has started the process. A terminal on a desktop or
// in a pod can inherit the variables of the first two, but it also has TERM, which a service lacks.
func isSupervised(env auth.Environment) bool {
	managed := env["INVOCATION_ID"] != "" || env["KUBERNETES_SERVICE_HOST"] != ""
	return managed && env["TERM"] == "" || env["SUPERVISOR_ENABLED"] != ""
}
