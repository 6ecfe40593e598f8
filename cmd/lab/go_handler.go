//go:build linux

package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
)

// handlerScenario has so many HTTP clients, each with a connection and a key of its own.
const handlerScenario = "handler 64"

// playHandler measures one set of web servers, whose handler takes a lock through one of the goLibraries.
func (l *lab) playHandler() {
	c := l.cell()
	ours, valkey := l.openBeside(oneServer, setup{}), l.openBeside(oneValkey, setup{})
	ways := []goWay{
		{"watched", "watched", ours},
		{"lock", "lock", ours},
		{"watched-control", "watched", l.openBeside(control, setup{})},
	}
	for _, s := range valkeySettings { // A handler does other work too, so a pool may win even with many callers.
		ways = append(ways, goWay{s.Name, s.Name, valkey})
	}
	var participants []participant
	for _, way := range ways {
		handler := startCaller(way.servers.goCommand("handler", way.library, 0))
		defer handler.questions.Close() // Otherwise the garbage collector would close it, and so end the process.
		port, _ := handler.ask("")
		keys := newKeys(c.N)
		web := dialHandler("127.0.0.1:"+strconv.Itoa(int(port)), keys)
		_, _, err := web.run(keys, span(goWarmUp))
		must(err)
		participants = append(participants, participant{c, func() figures {
			requests, took, err := web.run(keys, slice)
			must(err)
			return figures{way.figure: float64(requests) / took.Seconds()}
		}})
	}
	takeTurns(5, participants)
}

// serveHandler is the process of a web server. It answers a line of its input with its port, and ends with that input.
func serveHandler(c sharedClient) error {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	go http.Serve(listener, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := c.cycle(r.Context(), r.URL.Path[1:]); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		fmt.Println(listener.Addr().(*net.TCPAddr).Port, 0)
	}
	return nil
}

// dialHandler returns a client whose cycle is one HTTP request. It shares the processors with the web server, so it
// does far less than an http.Client.
func dialHandler(addr string, keys []string) sharedClient {
	cycles := map[string]func() error{}
	for _, key := range keys {
		conn, err := net.Dial("tcp", addr)
		must(err)
		request, answers := "GET /"+key+" HTTP/1.1\r\nHost: lab\r\n\r\n", bufio.NewReader(conn)
		cycles[key] = func() error {
			if _, err := io.WriteString(conn, request); err != nil {
				return err
			}
			return readNoContent(answers)
		}
	}
	return sharedClient{cycle: func(_ context.Context, key string) error { return cycles[key]() }}
}

// readNoContent reads one answer, which must have the status 204.
func readNoContent(answers *bufio.Reader) error {
	line, err := answers.ReadSlice('\n')
	if err == nil && string(line) != "HTTP/1.1 204 No Content\r\n" {
		return fmt.Errorf("the handler answers %q", line)
	}
	for err == nil && string(line) != "\r\n" {
		line, err = answers.ReadSlice('\n')
	}
	return err
}
