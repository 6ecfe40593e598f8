// Package intest marks the context of a server that package servertest runs inside a test.
//
// For such a server the end of its context stands for a crash: it tells no client or node, and writes no last record.
// A bootstrap with such a context does not pause between its surveys.
package intest

import "context"

type key struct{}

// Mark returns a context that is marked.
func Mark(ctx context.Context) context.Context { return context.WithValue(ctx, key{}, true) }

// Marked reports whether ctx comes from Mark.
func Marked(ctx context.Context) bool { return ctx.Value(key{}) != nil }
