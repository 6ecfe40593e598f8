package admin

import (
	"crypto/sha256"
	_ "embed" // for the parts of the page
	"encoding/base64"
	"io"
	"net/http"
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
	//go:embed page/lead.js
	pageLead string
	//go:embed page/view.js
	pageView string
	//go:embed page/refresh.js
	pageRefresh string
)

// servePage joins the parts of the page into one document. The browser may use its script and its style, and no others.
func servePage(w http.ResponseWriter) {
	// Browsers hash text with LF, also where git has checked it out with CRLF.
	script := strings.ReplaceAll(pageWords+pageVerdict+pageLead+pageView+pageRefresh, "\r", "")
	style := strings.ReplaceAll(pageStyle, "\r", "")
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.Header().Set("Content-Security-Policy", "default-src 'none'; connect-src 'self'; script-src "+hashSource(script)+"; style-src "+hashSource(style)+
		"; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'")
	io.WriteString(w, strings.NewReplacer("/* style */", style, "/* script */", script).Replace(pageHTML))
}

func hashSource(text string) string {
	sum := sha256.Sum256([]byte(text))
	return "'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "'"
}
