package interop

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"sync"
	"testing"
)

// withReadableOwners returns the address of a relay to the first port. It makes a client of the owner protocol the one
// process in 700 whose owner is valid as a part of a key: it replaces the owner in requests, and puts it back
// in replies.
func withReadableOwners(t *testing.T, to string) string {
	t.Helper()
	l, err := net.Listen("tcp", anyPort)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go relayOwners(client, to)
		}
	}()
	return l.Addr().String()
}

// relayOwners carries one connection, on which the client sends its proof and then only acquires.
func relayOwners(client net.Conn, to string) {
	defer client.Close()
	server, err := net.Dial("tcp", to)
	if err != nil {
		return
	}
	defer server.Close()
	readable := []byte("readable")
	var mu sync.Mutex
	var owner []byte
	go func() {
		defer client.Close()
		for b := make([]byte, 4096); ; {
			n, err := server.Read(b)
			if err != nil {
				return
			}
			mu.Lock()
			client.Write(bytes.ReplaceAll(b[:n], readable, owner))
			mu.Unlock()
		}
	}()
	in := bufio.NewReader(client)
	for frame, err := in.ReadBytes('\n'); err == nil; {
		server.Write(frame)
		fields := make([]byte, 13)
		if _, err := io.ReadFull(in, fields); err != nil {
			return
		}
		mu.Lock()
		owner = bytes.Clone(fields[5:])
		mu.Unlock()
		frame, err = in.ReadBytes('\n')
		frame = bytes.Join([][]byte{fields[:5], readable, frame}, nil)
	}
}
