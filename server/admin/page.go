package admin

import (
	"crypto/sha256"
	_ "embed" // for the parts of the page
	"encoding/base64"
	"io"
	"net/http"
	"slices"
	"strings"
)

var (
	//go:embed page/index.html
	pageHTML string
	//go:embed page/style.css
	pageStyle string
	//go:embed page/words.js
	pageWords string
	//go:embed page/verdict.js
	pageVerdict string
	//go:embed page/view.js
	pageView string
	//go:embed page/refresh.js
	pageRefresh string
)

// document is the page, and the policy that lets a browser use its script and its style, and no others.
type document struct {
	parts  []string // They are not joined, so that they stay in the executable and take none of the server's own memory.
	policy string
}

func newDocument() document {
	script, style := []string{pageWords, pageVerdict, pageView, pageRefresh}, []string{pageStyle}
	head, rest, _ := strings.Cut(pageHTML, "/* style */")
	body, end, _ := strings.Cut(rest, "/* script */")
	// Browsers hash text with LF, also where git has checked it out with CRLF.
	for _, parts := range [][]string{script, style} {
		for i, part := range parts {
			parts[i] = strings.ReplaceAll(part, "\r", "")
		}
	}
	return document{
		parts: slices.Concat([]string{head}, style, []string{body}, script, []string{end}),
		policy: "default-src 'none'; connect-src 'self'; script-src " + hashSource(script) +
			"; style-src " + hashSource(style) +
			"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
	}
}

func (e *Endpoint) servePage(w http.ResponseWriter) {
	page := e.page()
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", page.policy)
	for _, part := range page.parts {
		io.WriteString(w, part)
	}
}

func hashSource(parts []string) string {
	sum := sha256.Sum256([]byte(strings.Join(parts, "")))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
