package admin

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestHeadersMayTakeFiveSeconds(t *testing.T) {
	t.Parallel()
	expectEndAfterFiveSeconds(t, "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n")
}

func TestAnAnswerMayTakeFiveSeconds(t *testing.T) {
	t.Parallel()
	expectEndAfterFiveSeconds(t, "GET /livez HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n")
}

// expectEndAfterFiveSeconds checks when the endpoint closes the connection of a client that sends this text, and reads
// nothing. The connection has no buffer, so that even a short answer waits for its reader.
func expectEndAfterFiveSeconds(t *testing.T, text string) {
	synctest.Test(t, func(t *testing.T) {
		a := newTestAdmin(t, &quietSource{}, nil)
		client, server := net.Pipe()
		defer client.Close()
		a.places.Listener.Close()
		a.places.Listener = &oneConnection{Listener: a.places.Listener, conn: server, closed: t.Context().Done()}
		a.Run()
		io.WriteString(client, text)
		for _, wait := range []time.Duration{5*time.Second - time.Millisecond, time.Millisecond} {
			<-time.After(wait)
			synctest.Wait()
			// A pipe refuses a deadline once its other end is closed.
			if closed := client.SetDeadline(time.Time{}) != nil; closed != (wait == time.Millisecond) {
				t.Fatalf("after a further %v, closed is %v", wait, closed)
			}
		}
	})
}

// oneConnection is a listener that accepts conn, and then nothing.
type oneConnection struct {
	net.Listener
	conn   net.Conn
	closed <-chan struct{}
}

func (l *oneConnection) Accept() (conn net.Conn, err error) {
	if conn, l.conn = l.conn, nil; conn != nil {
		return conn, nil
	}
	<-l.closed
	return nil, net.ErrClosed
}
