package fencetest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

	"ticketing.internal/client/fence"
)

// This example fences one object in S3, as long as nobody deletes it. S3 cannot compare numbers. It can only refuse a
// write if the object has changed, so the program does the comparing. Some stores that imitate S3 ignore the headers
// for that, so check that yours refuses a wrong ETag. The tests run against a stand-in, and not against S3.
//
// To protect several objects, write each to a new name with the fencing token in it. Keep the current names in your
// database, and both read and change them in fenced transactions.

// fencedObject is the body of the object. The fencing token is in the body, because the ETag ignores metadata.
type fencedObject struct {
	Token uint64 `json:"token,string"`
	Value string `json:"value"`
}

var errObjectChanged = errors.New("the object has changed since it was read")

// updateObject replaces the value of the object at url by the result of change. Call it under the lock, with the lock's
// context and fencing token. The client s3 must sign its requests. An SDK can send the same two headers.
//
// change may be called several times, and may get a value that already has your change, because S3 also refuses the
// retry of a write that has succeeded. So let it add an item only if that is missing, for example.
func updateObject(ctx context.Context, s3 *http.Client, url string, token uint64, change func(string) string) error {
	for {
		old, etag, err := getObject(ctx, s3, url)
		if err != nil {
			return err
		}
		if old.Token > token {
			return fence.ErrStale // A later holder has written.
		}
		err = putObject(ctx, s3, url, etag, fencedObject{Token: token, Value: change(old.Value)})
		if !errors.Is(err, errObjectChanged) {
			return err
		}
	}
}

// getObject returns an empty ETag if the object does not exist. S3 says so only to a user who may list the bucket.
func getObject(ctx context.Context, s3 *http.Client, url string) (object fencedObject, etag string, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return object, "", err
	}
	response, err := s3.Do(request)
	if err != nil {
		return object, "", err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		err = json.NewDecoder(response.Body).Decode(&object)
		return object, response.Header.Get("ETag"), err
	case http.StatusNotFound:
		return object, "", nil
	}
	return object, "", fmt.Errorf("read %s: %s", url, response.Status)
}

// putObject writes the object only if it still has the ETag, or with an empty ETag only if it does not exist.
func putObject(ctx context.Context, s3 *http.Client, url, etag string, object fencedObject) error {
	body, err := json.Marshal(object)
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if etag == "" {
		request.Header.Set("If-None-Match", "*")
	} else {
		request.Header.Set("If-Match", etag)
	}
	response, err := s3.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return nil
	case http.StatusPreconditionFailed, http.StatusConflict:
		return errObjectChanged
	}
	return fmt.Errorf("write %s: %s", url, response.Status)
}
