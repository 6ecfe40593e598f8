package client

import (
	"fmt"
	"log/slog"
	"strings"

	"ticketing.internal/auth"
)

// String describes the settings. Of Token and TLS it says only whether they are set, because both hold secrets.
func (c Config) String() string {
	var fields []string
	for _, field := range c.LogValue().Group() {
		fields = append(fields, fmt.Sprintf("%s:%v", field.Key, field.Value))
	}
	return "{" + strings.Join(fields, " ") + "}"
}

// GoString is String for the verb %#v.
func (c Config) GoString() string { return "client.Config" + c.String() }

// LogValue is String for package slog.
func (c Config) LogValue() slog.Value {
	var addrs []string
	for _, addr := range c.Addrs {
		addrs = append(addrs, auth.ShowAddress(addr))
	}
	token := ""
	if c.Token != "" {
		token = "(hidden)"
	}
	return slog.GroupValue(
		slog.Any("Addrs", addrs),
		slog.String("Token", token),
		slog.String("Name", c.Name),
		slog.Bool("TLS", c.TLS != nil),
		slog.String("Domain", c.Domain),
		slog.Duration("TryFor", c.TryFor),
	)
}
