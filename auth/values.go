package auth

import (
	"errors"
	"os"
	"strings"
	"time"
)

const byteOrderMark = "\ufeff"

// blanks are what editors, shells and the clipboard leave around a value: ASCII white space, the no-break space, the
// zero width space, and the byte order mark.
const blanks = " \t\r\n\v\f\u00a0\u200b" + byteOrderMark

// Trim returns text without the white space and byte order marks around it.
func Trim(text string) string { return strings.Trim(text, blanks) }

// CleanValue returns a value that is no secret as it was meant: trimmed, and without the quotes that
// docker --env-file leaves around it.
func CleanValue(text string) string {
	text = Trim(text)
	if isQuoted(text) && !strings.Contains(text[1:len(text)-1], text[:1]) {
		return Trim(text[1 : len(text)-1])
	}
	return text
}

func isQuoted(text string) bool {
	return len(text) >= 2 && (text[0] == '"' || text[0] == '\'') && text[len(text)-1] == text[0]
}

func isLineBreak(c rune) bool { return c == '\n' || c == '\r' }

// CleanPath is CleanValue for a path. If a file has the very name that is written, that file is meant.
func CleanPath(text string) string {
	clean := CleanValue(text)
	if clean != text {
		if _, err := os.Lstat(text); err == nil {
			return text
		}
	}
	return clean
}

// ParseBool reads yes, true, on or 1, and no, false, off or 0, in any case.
func ParseBool(text string) (bool, error) {
	switch strings.ToLower(CleanValue(text)) {
	case "yes", "y", "true", "t", "on", "1":
		return true, nil
	case "no", "n", "false", "f", "off", "0":
		return false, nil
	}
	return false, errors.New("use yes or no")
}

// dropSpacesAtUnits drops the spaces in "30 s" and "1m 30s", but not that in "1 5s".
func dropSpacesAtUnits(text string) string {
	const letters = "abcdefghijklmnopqrstuvwxyzµμ"
	var joined strings.Builder
	afterNumber := false
	for word := range strings.FieldsFuncSeq(text, func(c rune) bool { return c == ' ' }) {
		if afterNumber && strings.TrimLeft(word, letters) == word {
			joined.WriteByte(' ')
		}
		joined.WriteString(word)
		afterNumber = strings.TrimRight(word, letters) == word
	}
	return joined.String()
}

// ParseDuration is time.ParseDuration that also takes capitals, and spaces around the units.
func ParseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(dropSpacesAtUnits(strings.ToLower(CleanValue(text))))
	if err != nil {
		return 0, errors.New("want a duration in the units ms, s, m or h, such as 30s")
	}
	return d, nil
}

// SplitList returns the cleaned entries of a list with commas or line breaks between them. Empty ones are left out.
func SplitList(text string) (entries []string) {
	separates := func(c rune) bool { return c == ',' || isLineBreak(c) }
	for entry := range strings.FieldsFuncSeq(CleanValue(text), separates) {
		if entry = CleanValue(entry); entry != "" {
			entries = append(entries, entry)
		}
	}
	return entries
}
