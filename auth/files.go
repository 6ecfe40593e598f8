package auth

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
)

// Limits of files, in bytes.
const (
	maxSecretFile = 64 << 10 // No list of secrets needs this much.
	maxPEMFile    = 4 << 20  // This is several times the size of a system's bundle of CAs.
)

// FileReader returns the content of a secret's file.
type FileReader func(path string) ([]byte, error)

// ReadSecretFile is the FileReader of files and pipes.
func ReadSecretFile(path string) ([]byte, error) { return readFile(path, maxSecretFile) }

// ReadRegularSecretFile is the FileReader of who reads again later. A pipe would be empty then, and could hold the
// first reading up.
func ReadRegularSecretFile(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, explainPath(path, err)
	}
	if !info.Mode().IsRegular() {
		return nil, errors.New("not a regular file")
	}
	return ReadSecretFile(path)
}

// ReadPEMFile returns the content of a file of at most 4 MiB in the form that package encoding/pem reads: without
// byte order marks or indentation, and with each block on lines of its own.
func ReadPEMFile(path string) ([]byte, error) {
	content, err := readFile(path, maxPEMFile)
	if err != nil {
		return nil, err
	}
	return cleanPEM(content), nil
}

func cleanPEM(content []byte) []byte {
	text := string(content)
	// A file that ends without a line break runs into the next one under cat(1).
	text = strings.ReplaceAll(strings.ReplaceAll(text, byteOrderMark, ""), "----------BEGIN ", "-----\n-----BEGIN ")
	var clean []byte
	for line := range strings.FieldsFuncSeq(text, isLineBreak) {
		clean = append(append(clean, Trim(line)...), '\n')
	}
	return clean
}

// readFile returns the content of a file or pipe, or an error as soon as it has read more than limit bytes.
func readFile(path string, limit int) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, explainPath(path, err)
	}
	defer f.Close()
	content, err := io.ReadAll(io.LimitReader(f, int64(limit)+1))
	if len(content) > limit {
		return nil, &fs.PathError{Op: "read", Path: path, Err: fmt.Errorf("longer than %d KiB", limit>>10)}
	}
	return content, err
}

// explainPath adds the likely cause to the error about a file that was not found.
func explainPath(path string, err error) error {
	named, ok := errors.AsType[*fs.PathError](err)
	switch {
	case !ok:
	case strings.HasPrefix(path, "-----BEGIN"):
		named.Err = fmt.Errorf("%w (this is PEM text: give the path of a file that holds it)", named.Err)
	case errors.Is(err, fs.ErrNotExist) && (strings.HasPrefix(path, "~") || strings.ContainsAny(path, "$%")):
		named.Err = fmt.Errorf("%w (~, $ and %% were not expanded: write the whole path)", named.Err)
	}
	return err
}

// Follow calls load with paths, and returns a function that gives its latest good result. That function calls load
// again whenever the content of a file has changed, and is safe for concurrent use. If a path is empty or names a
// pipe, the first result stays. The error is that of the first call.
func Follow[T any](load func(paths ...string) (T, error), paths ...string) (latest func() T, err error) {
	absolute := make([]string, len(paths)) // The process may change its directory later.
	for i, path := range paths {
		absolute[i] = absolutePath(path)
	}
	loaded := digestFiles(absolute)
	value, err := load(paths...)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		if digest := digestFiles(absolute); digest != nil && !bytes.Equal(digest, loaded) {
			if fresh, err := load(absolute...); err == nil {
				value, loaded = fresh, digest
			}
		}
		return value
	}, nil
}

// absolutePath is filepath.Abs that keeps each "..", which may follow a symbolic link. Windows itself drops them.
func absolutePath(path string) string {
	directory, err := os.Getwd()
	switch {
	case runtime.GOOS == "windows":
		path, _ = filepath.Abs(path)
	case err == nil && !filepath.IsAbs(path):
		path = directory + "/" + path
	}
	return path
}

// digestFiles returns a hash of the files' contents, or nil unless all are regular files that can be read.
func digestFiles(paths []string) (digest []byte) {
	for _, path := range paths {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			return nil
		}
		content, err := readFile(path, maxPEMFile)
		if err != nil {
			return nil
		}
		sum := sha256.Sum256(content)
		digest = append(digest, sum[:]...)
	}
	return digest
}
