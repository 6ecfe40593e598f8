package main

import (
	"bytes"
	"compress/gzip"
	"encoding/binary"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
)

// profileStrings returns the string table of a profile, which is field 6 of its protocol buffer.
func profileStrings(t *testing.T, compressed []byte) (table []string) {
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	if err != nil {
		t.Fatal(err)
	}
	message, err := io.ReadAll(reader)
	if err != nil {
		t.Fatal(err)
	}
	const hasLength, stringTable = 2, 6
	for rest := bytes.NewBuffer(message); rest.Len() > 0; {
		tag, _ := binary.ReadUvarint(rest)
		number, _ := binary.ReadUvarint(rest) // This is the value itself, or its length.
		if tag&7 != hasLength {
			continue
		}
		if value := rest.Next(int(number)); tag>>3 == stringTable {
			table = append(table, string(value))
		}
	}
	return table
}

func TestTheProfileIsSmallAndNamesNoFolderOfAMachine(t *testing.T) {
	profile, err := os.ReadFile("release.pgo")
	if err != nil {
		t.Fatal(err)
	}
	if len(profile) > 200_000 {
		t.Errorf("the profile has %d bytes, and each version of it stays in the repository", len(profile))
	}
	table := profileStrings(t, profile)
	for _, text := range table {
		if strings.HasPrefix(text, "/") {
			t.Errorf("the profile names %s", text)
		}
	}
	for _, hot := range []string{"/lock.(*table).find", "/raft.(*Node).handleAppendEntries"} {
		if !slices.ContainsFunc(table, func(text string) bool { return strings.HasSuffix(text, hot) }) {
			t.Errorf("the profile lacks %s: run make profile", hot)
		}
	}
}
