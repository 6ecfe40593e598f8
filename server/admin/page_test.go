package admin

import (
	"crypto/sha256"
	"encoding/base64"
	"regexp"
	"strings"
	"testing"
)

// What the page does in a browser is tested in cmd/internal/test/pagetest.
func TestPageIsOneDocumentThatAllowsOnlyItself(t *testing.T) {
	w := get(newTestAdmin(t, &quietSource{}, nil), "GET", "/")
	page, want := w.Body.String(), "default-src 'none'; connect-src 'self';"
	for _, tag := range []string{"script", "style"} {
		found := regexp.MustCompile("(?s)<"+tag+">(.{100,}?)</"+tag+">").FindAllStringSubmatch(page, -1)
		if len(found) != 1 {
			t.Fatalf("%d times <%s>", len(found), tag)
		}
		sum := sha256.Sum256([]byte(found[0][1]))
		want += " " + tag + "-src 'sha256-" + base64.StdEncoding.EncodeToString(sum[:]) + "';"
	}
	if got := w.Header().Get("Content-Security-Policy"); !strings.HasPrefix(got, want) || !strings.Contains(got, "frame-ancestors 'none'") {
		t.Errorf("the policy is %q, want %q and no frames", got, want)
	}
	if found := regexp.MustCompile(`(inner|outer|Adjacent)HTML|document\.write|src=|url\(|@import|<link`).FindString(page); found != "" {
		t.Errorf("the page has %q: it must write text by textContent, and load nothing", found)
	}
}
