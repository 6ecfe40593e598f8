package auth

import (
	"maps"
	"slices"
	"strconv"
	"strings"
)

// Environment holds the variables of a process by name. An empty value is no value: the variable is not in it.
type Environment map[string]string

// NewEnvironment takes entries NAME=value apart, as os.Environ returns them. Of a name that is there twice the first counts,
// as it does for getenv(3), even if it is empty.
func NewEnvironment(environ []string) Environment {
	env := Environment{}
	for _, entry := range slices.Backward(environ) {
		name, text, _ := strings.Cut(entry, "=")
		env[Trim(name)] = text // the first line of a file from Notepad begins with a byte order mark
	}
	maps.DeleteFunc(env, func(_, text string) bool { return text == "" })
	return env
}

// ShowPath returns path as a message may show it: quoted, if it begins as a path does. Anything else may be the secret itself,
// set where its file belongs. A "/" further on proves nothing: base64 has them too.
func ShowPath(path string) string {
	if path == "" || path[0] == '/' || path[0] == '.' {
		return strconv.Quote(path)
	}
	return "(not shown: it may be the secret itself)"
}

// ShowAddress returns an address, a URL or a list of them as a message may show it: without what stands before an "@", where
// people put passwords.
func ShowAddress(address string) string {
	if at := strings.LastIndexByte(address, '@'); at >= 0 {
		return "***" + address[at:]
	}
	return address
}
