package repository

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// deploy/package/test-context checks the same with buildah itself, but it is no quick test.
func TestDockerignoreHidesNoSourceOfTheProgram(t *testing.T) {
	t.Parallel()
	const format = `{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}` +
		`{{range .EmbedFiles}}{{$.ImportPath}}/{{.}} {{end}}`
	list := exec.Command("go", "list", "-buildvcs=false", "-deps", "-f", format, "./cmd/ticketing")
	list.Dir = root
	files, err := list.Output()
	if err != nil || !strings.Contains(string(files), modulePath+"/") {
		t.Fatalf("listing the files of the program: %v", err)
	}
	rules := readIgnoreRules(t)
	for file := range strings.FieldsSeq(string(files)) {
		file, isOurs := strings.CutPrefix(file, modulePath+"/")
		for name := file; isOurs && name != "."; name = path.Dir(name) {
			if pattern := patternThatHides(rules, name); pattern != "" {
				t.Errorf("the image lacks %s, because %q in .dockerignore hides %s", file, pattern, name)
				break
			}
		}
	}
}

// An ignoreRule is a line of .dockerignore.
type ignoreRule struct {
	pattern string
	matcher *regexp.Regexp // matcher matches what the pattern names, and everything below that.
	admits  bool           // The line begins with "!".
}

func readIgnoreRules(t *testing.T) (rules []ignoreRule) {
	text, err := os.ReadFile(filepath.Join(root, ".dockerignore"))
	if err != nil {
		t.Fatal(err)
	}
	wildcards := strings.NewReplacer("**/", "(.*/)?", "*", "[^/]*", "?", "[^/]", ".", `\.`)
	for line := range strings.Lines(string(text)) {
		pattern, admits := strings.CutPrefix(strings.TrimSpace(line), "!")
		if pattern != "" && !strings.HasPrefix(pattern, "#") {
			matcher := regexp.MustCompile("^" + wildcards.Replace(pattern) + "(/|$)")
			rules = append(rules, ignoreRule{pattern, matcher, admits})
		}
	}
	return rules
}

// patternThatHides returns "" if a file enters the build context, or if buildah looks into a folder. Unlike Docker,
// buildah looks into a hidden folder only if a line with "!" spells out the folder's name.
func patternThatHides(rules []ignoreRule, name string) (pattern string) {
	for _, rule := range rules {
		switch {
		case rule.admits && strings.HasPrefix(rule.pattern, name+"/"):
			return ""
		case rule.admits && rule.matcher.MatchString(name):
			pattern = ""
		case rule.matcher.MatchString(name):
			pattern = rule.pattern
		}
	}
	return pattern
}
