package fencetest

import (
	"crypto/md5"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"ticketing.internal/client/fence"
	"ticketing.internal/client/internal/recipetest"
)

// fakeS3 stores one object, and follows S3's rules for conditional writes.
type fakeS3 struct {
	mu       sync.Mutex
	body     []byte
	etag     string // It is empty while there is no object.
	failNext int    // If it is not zero, the next request gets this status.
}

func (s *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	match := r.Header.Get("If-Match")
	switch {
	case s.failNext != 0:
		w.WriteHeader(s.failNext)
		s.failNext = 0
	case r.Method == http.MethodGet && s.etag == "":
		w.WriteHeader(http.StatusNotFound)
	case r.Method == http.MethodGet:
		w.Header().Set("ETag", s.etag)
		w.Write(s.body)
	case match != "" && match != s.etag, r.Header.Get("If-None-Match") == "*" && s.etag != "":
		w.WriteHeader(http.StatusPreconditionFailed)
	default:
		s.body, _ = io.ReadAll(r.Body)
		s.etag = fmt.Sprintf(`"%x"`, md5.Sum(s.body))
	}
}

func (s *fakeS3) fail(status int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failNext = status
}

func TestRecipeOfS3RejectsEarlierHolders(t *testing.T) {
	t.Parallel()
	store := new(fakeS3)
	server := httptest.NewServer(store)
	defer server.Close()
	// add appends the fencing token to the value. It calls meanwhile between its first read and its first write.
	add := func(token uint64, meanwhile func()) error {
		meanwhile = sync.OnceFunc(meanwhile)
		return updateObject(t.Context(), server.Client(), server.URL, token, func(value string) string {
			meanwhile()
			return fmt.Sprint(value, token, " ")
		})
	}
	nothing := func() {}
	writes := func(token uint64) func() {
		return func() { recipetest.ExpectError(t, add(token, nothing), nil) }
	}

	recipetest.ExpectError(t, add(1, writes(2)), fence.ErrStale) // A later holder creates the object first.
	recipetest.ExpectError(t, add(3, writes(4)), fence.ErrStale) // A later holder changes the object first.
	// The write of an earlier holder arrives late, and is kept.
	recipetest.ExpectError(t, add(6, writes(5)), nil)
	recipetest.ExpectError(t, add(6, func() { store.fail(http.StatusConflict) }), nil)
	if add(7, func() { store.fail(http.StatusForbidden) }) == nil {
		t.Error("a refused write is not reported")
	}
	store.fail(http.StatusForbidden)
	if add(7, nothing) == nil {
		t.Error("a refused read is not reported")
	}

	const want = "2 4 5 6 6 "
	object, _, err := getObject(t.Context(), server.Client(), server.URL)
	if err != nil || object.Value != want {
		t.Errorf("the object has the value %q (%v), want %q", object.Value, err, want)
	}
}
