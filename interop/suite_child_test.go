package interop

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// scriptedChild stands in for `ticketing pipe`. The client starts this test program under another name, and that
// process passes all lines on to the scenario and back.
type scriptedChild struct {
	heard chan []string     // heard gets the requests that have no standing answer.
	ids   map[string]string // ids has the client's IDs, by their names in the scenario.

	mu       sync.Mutex
	latest   net.Conn          // latest is the connection of the process that was started last.
	standing map[string]string // standing has answers by verb, and for "start" and "EOF".
}

// childLinkPrefix begins the name of the link by which a client starts this program. The address follows.
const childLinkPrefix = "scripted-child-"

// relayAsChild is the main function of a scripted child. It returns the exit code.
func relayAsChild(addr string) (code int) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return 1
	}
	go func() {
		io.Copy(conn, os.Stdin)
		fmt.Fprintln(conn, "EOF")
	}()
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		if _, err := fmt.Sscanf(lines.Text(), "exit %d", &code); err == nil {
			return code
		}
		fmt.Println(strings.ReplaceAll(lines.Text(), "$TICKETING_NAME", os.Getenv("TICKETING_NAME")))
	}
	return 1
}

// startChild makes the client of a play use a scripted child.
func (p *play) startChild() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	p.must(err)
	c := &scriptedChild{
		heard:    make(chan []string, 256),
		ids:      map[string]string{},
		standing: map[string]string{"start": "ticketing 1", "features": "features leave limit", "EOF": "exit 0"},
	}
	self, err := os.Executable()
	p.must(err)
	link := filepath.Join(p.TempDir(), childLinkPrefix+listener.Addr().String())
	p.must(os.Symlink(self, link))
	p.child, p.settings["TICKETING_BINARY"], p.isCold = c, link, true
	p.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go c.serve(conn)
		}
	}()
}

func (c *scriptedChild) serve(conn net.Conn) {
	defer conn.Close()
	c.mu.Lock()
	c.latest = conn
	c.mu.Unlock()
	c.take(conn, []string{"start"})
	for lines := bufio.NewScanner(conn); lines.Scan(); {
		c.take(conn, strings.Split(lines.Text(), " "))
	}
}

// take gives a request its standing answer, or keeps it for the scenario.
func (c *scriptedChild) take(conn net.Conn, request []string) {
	c.mu.Lock()
	answer, isStanding := c.standing[request[0]]
	c.mu.Unlock()
	switch {
	case !isStanding:
		c.heard <- request
	case answer == "like-an-old-binary":
		fmt.Fprintf(conn, "- invalid %q: want acquire ID WAIT LEASE KEY\n", strings.Join(request, " "))
	case len(request) == 1:
		fmt.Fprintln(conn, answer)
	default:
		fmt.Fprintln(conn, request[1], answer)
	}
}

func (c *scriptedChild) say(words ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if id, isNamed := c.ids[words[0]]; isNamed {
		words = append([]string{id}, words[1:]...)
	}
	fmt.Fprintln(c.latest, strings.Join(words, " "))
}

// actAsChild performs a step that begins with "child".
func (p *play) actAsChild(words []string) {
	if p.child == nil {
		p.startChild()
	}
	switch c := p.child; words[0] {
	case "is":
	case "answers":
		c.mu.Lock()
		defer c.mu.Unlock()
		c.standing[words[1]] = strings.Join(words[2:], " ")
	case "says":
		c.say(words[1:]...)
	case "hears":
		request, answer := cutAtArrow(words[1:])
		p.hearAsChild(request)
		if answer != nil {
			c.say(append([]string{request[1]}, answer...)...)
		}
	default:
		p.fail("want child is, answers, says or hears")
	}
}

// hearAsChild demands the next request. An acquire or a lead gives the client's ID its name in the scenario.
func (p *play) hearAsChild(want []string) {
	c := p.child
	if want[0] == "nothing" {
		if len(c.heard) > 0 {
			p.fail("the child hears %q", <-c.heard)
		}
		return
	}
	select {
	case got := <-c.heard:
		want = slices.Clone(want)
		if len(got) > 1 && (want[0] == "acquire" || want[0] == "lead") {
			c.ids[want[1]] = got[1]
		}
		want[1] = c.ids[want[1]]
		if !matches(want, got) {
			p.fail("the child hears %q; the IDs are %v", strings.Join(got, " "), c.ids)
		}
	case <-time.After(suitePatience):
		p.fail("the child hears nothing")
	}
}
