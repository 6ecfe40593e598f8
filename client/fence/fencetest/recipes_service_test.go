package fencetest

import (
	"context"
	"database/sql"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"ticketing.internal/client"
	"ticketing.internal/client/internal/recipetest"
	"ticketing.internal/server/servertest"
)

// buildService copies the examples with the recipe's own commands, and compiles them.
func buildService(t *testing.T) string {
	clone, err := filepath.Abs("../../..")
	recipetest.ExpectError(t, err, nil)
	page, err := os.ReadFile(clone + "/docs/guides/recipes.md")
	recipetest.ExpectError(t, err, nil)
	block := regexp.MustCompile("```sh\n([^`]*\\$CLONE[^`]*)```").FindSubmatch(page)
	if block == nil {
		t.Fatal("the recipes lack the block that copies the service")
	}
	folder := t.TempDir()
	const build = `go build -C "$CLONE/client/fence/fencetest" -o "$PWD/service" "$PWD"/*.go`
	cmd := exec.Command("sh", "-ec", string(block[1])+build)
	cmd.Dir = folder
	cmd.Env = append(cmd.Environ(), "CLONE="+clone)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return folder + "/service"
}

// deployment is three instances of the service, with a cluster and a database. At the start, the first one leads.
type deployment struct {
	*testing.T
	program   string
	env       []string
	db        *sql.DB
	servers   *servertest.Server
	addresses [3]string
	instances [3]*exec.Cmd
	lastID    atomic.Int64
	callers   *http.Client
}

func deploy(t *testing.T, program string) *deployment {
	db, source := startPostgres(t)
	d := &deployment{T: t, program: program, db: db, servers: servertest.Start(t, servertest.Nodes(3))}
	d.env = append(d.servers.Environ(), "DATABASE_URL="+source)
	d.callers = &http.Client{Timeout: patience, Transport: &http.Transport{DisableKeepAlives: true}}
	for i := range d.instances {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		recipetest.ExpectError(t, err, nil)
		d.addresses[i] = listener.Addr().String()
		listener.Close()
		d.start(i)
		d.awaitOrder(i)
		d.servers.AwaitWaiters(i)
	}
	return d
}

// start returns when instance i answers its health check.
func (d *deployment) start(i int) {
	cmd := exec.Command(d.program)
	cmd.Env = append([]string{"TICKETING_NAME=" + d.addresses[i]}, d.env...)
	cmd.Stderr = d.Output()
	recipetest.ExpectError(d.T, cmd.Start(), nil)
	d.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})
	d.instances[i] = cmd
	d.await("a health check", func() bool { return d.send(i, "GET", "/healthz") == http.StatusOK })
}

func (d *deployment) signal(i int, signal os.Signal) {
	recipetest.ExpectError(d.T, d.instances[i].Process.Signal(signal), nil)
}

// send returns the status of a request to instance i, or 0 if there is no answer. The body is the path.
func (d *deployment) send(i int, method, path string) int {
	request, _ := http.NewRequest(method, "http://"+d.addresses[i]+path, strings.NewReader(path))
	response, err := d.callers.Do(request)
	if err != nil {
		return 0
	}
	response.Body.Close()
	return response.StatusCode
}

func (d *deployment) order(i int, id int64) int { return d.send(i, "PUT", fmt.Sprint("/orders/", id)) }

// awaitOrder sends a new order to instance i until it is confirmed.
func (d *deployment) awaitOrder(i int) {
	id := d.lastID.Add(1)
	d.await("an order", func() bool { return d.order(i, id) == http.StatusOK })
}

func (d *deployment) await(what string, done func() bool) {
	d.Helper()
	for deadline := time.Now().Add(patience); !done(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(deadline) {
			d.Fatal("waited in vain for " + what)
		}
	}
}

// expectOrders checks that the table has the orders 1 to lastID with their bodies, and no others.
func (d *deployment) expectOrders() {
	d.Helper()
	var all, right int64
	const query = `SELECT count(*), count(*) FILTER (WHERE id > 0 AND body = convert_to('/orders/' || id, 'UTF8'))
		FROM orders`
	recipetest.ExpectError(d.T, d.db.QueryRow(query).Scan(&all, &right), nil)
	if want := d.lastID.Load(); all != want || right != want {
		d.Errorf("the table has %d orders, of which %d are right, want %d", all, right, want)
	}
}

// expectShortPause runs an event while eight callers write. Each tries the instances in turn.
func (d *deployment) expectShortPause(name string, event func()) {
	d.Helper()
	var mu sync.Mutex
	var longest time.Duration
	last := time.Now()
	writing, stop := context.WithCancel(d.Context())
	var callers sync.WaitGroup
	for i := range 8 {
		callers.Go(func() {
			for writing.Err() == nil {
				id := d.lastID.Add(1)
				for d.order(i%3, id) != http.StatusOK && d.Context().Err() == nil {
					i++
					time.Sleep(5 * time.Millisecond)
				}
				mu.Lock()
				longest = max(longest, time.Since(last))
				last = time.Now()
				mu.Unlock()
				time.Sleep(10 * time.Millisecond)
			}
		})
	}
	event()
	stop()
	callers.Wait()
	d.Logf("%s: writes pause for %v", name, longest)
	// The recipe promises a second. The rest is for a busy machine, and still less than any timeout of the service.
	if longest > 3*time.Second {
		d.Error("that pause is too long")
	}
}

func TestService(t *testing.T) {
	postgresFolder(t)
	program := buildService(t)

	t.Run("a deploy and a failover of the cluster", func(t *testing.T) {
		d := deploy(t, program)
		d.expectShortPause("deploy", func() {
			for i := range d.instances { // In this order, the lead moves at each restart.
				d.signal(i, syscall.SIGTERM)
				recipetest.ExpectError(t, d.instances[i].Wait(), nil)
				d.start(i)
				d.awaitOrder(i)
				d.servers.AwaitWaiters(2)
			}
		})
		for i := range d.instances {
			d.awaitOrder(i)
		}
		d.expectShortPause("failover", func() {
			d.servers.StopLeader()
			d.servers.Leader()
		})
		d.servers.StopLeader() // The cluster has no majority now.
		for i := range d.instances {
			if status := d.order(i, d.lastID.Add(1)); status != http.StatusOK {
				t.Errorf("in an outage, instance %d answers %d", i, status)
			}
		}
		d.expectOrders()
	})

	t.Run("a deploy while a statement is stuck", func(t *testing.T) {
		d := deploy(t, program)
		rival, err := d.db.Begin()
		recipetest.ExpectError(t, err, nil)
		defer rival.Rollback()
		_, err = rival.Exec("INSERT INTO orders VALUES (-1, '')")
		recipetest.ExpectError(t, err, nil)
		status := make(chan int, 1)
		go func() { status <- d.order(1, -1) }()
		awaitWaiter(t, d.db, postgresWaiters)
		d.expectShortPause("deploy", func() {
			d.signal(0, syscall.SIGTERM)
			recipetest.ExpectError(t, d.instances[0].Wait(), nil)
			d.awaitOrder(2)
		})
		if got := <-status; got != http.StatusServiceUnavailable {
			t.Errorf("the stuck order gets %d", got)
		}
		d.expectOrders()
	})

	t.Run("a leader that is killed and restarted", func(t *testing.T) {
		d := deploy(t, program)
		d.signal(0, syscall.SIGKILL)
		d.instances[0].Wait()
		d.start(0)
		d.servers.AwaitWaiters(3)
		for i := range d.instances {
			began := time.Now()
			if status := d.order(i, -1); status != http.StatusServiceUnavailable || time.Since(began) > 3*time.Second {
				t.Errorf("instance %d answers %d after %v", i, status, time.Since(began))
			}
		}
		d.servers.EndLease(leadName)
		d.awaitOrder(0)
		d.expectOrders()
	})

	t.Run("a frozen leader", func(t *testing.T) {
		d := deploy(t, program)
		d.signal(0, syscall.SIGSTOP)
		_, err := syscall.Wait4(d.instances[0].Process.Pid, nil, syscall.WUNTRACED, nil)
		recipetest.ExpectError(t, err, nil)
		status := make(chan int, 1)
		go func() { status <- d.order(0, -1) }()
		d.servers.EndLease(leadName) // So it wakes in the belief that it leads.
		d.awaitOrder(2)
		d.signal(0, syscall.SIGCONT)
		if got := <-status; got != http.StatusServiceUnavailable {
			t.Errorf("the old leader answers %d", got)
		}
		d.expectOrders()
	})
}

// TestService runs main in a program of its own, which the linter cannot see.
var _ = main

// startStandby starts an instance that forwards to leader, and counts the connections between the two.
func startStandby(t *testing.T, leader http.HandlerFunc) (standby *httptest.Server, connections *atomic.Int64) {
	connections = new(atomic.Int64)
	target := httptest.NewUnstartedServer(leader)
	target.Config.ConnState = func(_ net.Conn, state http.ConnState) {
		if state == http.StateNew {
			connections.Add(1)
		}
	}
	target.Start()
	t.Cleanup(target.Close)

	servers := servertest.Start(t)
	config := servers.Config()
	config.Name = target.Listener.Addr().String()
	broker, err := client.New(config)
	recipetest.ExpectError(t, err, nil)
	t.Cleanup(func() { broker.Close() })
	_, err = broker.TakeLead(t.Context(), leadName, patience, time.Minute)
	recipetest.ExpectError(t, err, nil)

	router := newRouter(servers.Broker(), leadName)
	for router.findLeader(t.Context()) == nil { // A busy machine may need more than 100 ms.
	}
	standby = httptest.NewServer(router)
	t.Cleanup(standby.Close)
	return standby, connections
}

// post returns the status and the body of the answer, or the error.
func post(ctx context.Context, standby *httptest.Server, path, body string) string {
	request, _ := http.NewRequestWithContext(ctx, "POST", standby.URL+path, strings.NewReader(body))
	request.Host = "shop.example"
	request.Header.Set("X-Forwarded-Proto", "https")
	response, err := standby.Client().Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	answer, _ := io.ReadAll(response.Body)
	return fmt.Sprint(response.StatusCode, " ", string(answer))
}

func TestRouter(t *testing.T) {
	expect := func(t *testing.T, got, prefix string) {
		t.Helper()
		if !strings.HasPrefix(got, prefix) {
			t.Errorf("got %q, want %q", got, prefix)
		}
	}

	t.Run("the request arrives as it was sent", func(t *testing.T) {
		standby, _ := startStandby(t, func(w http.ResponseWriter, r *http.Request) {
			body, _ := io.ReadAll(r.Body)
			fmt.Fprintln(w, r.Header.Get("X-Forwarded-Proto"), r.Host, r.URL, len(body))
		})
		body := strings.Repeat("x", maxBodyBytes)
		expect(t, post(t.Context(), standby, "/a?b=c", body), "200 https shop.example /a?b=c 1048576\n")
		expect(t, post(t.Context(), standby, "/", body+"x"), "400")
	})

	t.Run("the leader of another service refuses the request", func(t *testing.T) {
		broker := servertest.Start(t).Broker()
		lead, err := broker.TakeLead(t.Context(), "staging/orders", patience, time.Minute)
		recipetest.ExpectError(t, err, nil)
		stranger := newRouter(broker, "staging/orders")
		stranger.term.Store(&term{lead: lead, handler: http.NotFoundHandler()})
		standby, _ := startStandby(t, stranger.ServeHTTP)
		expect(t, post(t.Context(), standby, "/", "x"), "503")
	})

	t.Run("connections are used again", func(t *testing.T) {
		var together sync.WaitGroup
		standby, connections := startStandby(t, func(http.ResponseWriter, *http.Request) {
			together.Done()
			together.Wait()
		})
		for range 10 {
			together.Add(8)
			recipetest.AtOnce(t, func() error {
				expect(t, post(t.Context(), standby, "/", "x"), "200")
				return nil
			})
		}
		if count := connections.Load(); count > 16 {
			t.Errorf("8 callers have needed %d connections", count)
		}
	})

	t.Run("a write whose answer is lost is not repeated", func(t *testing.T) {
		var writes atomic.Int64
		standby, _ := startStandby(t, func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/write" {
				writes.Add(1)
				panic(http.ErrAbortHandler)
			}
		})
		for _, body := range []string{"", "x"} {
			expect(t, post(t.Context(), standby, "/", ""), "200") // net/http retries only on a used connection.
			expect(t, post(t.Context(), standby, "/write", body), "503")
		}
		if writes.Load() != 2 {
			t.Errorf("2 writes have arrived %d times", writes.Load())
		}
	})

	t.Run("a leader that never answers is logged, and a caller that hangs up is not", func(t *testing.T) {
		var logged strings.Builder
		defer log.SetOutput(log.Writer())
		log.SetOutput(&logged)
		impatient, hangUp := context.WithCancel(t.Context())
		standby, _ := startStandby(t, func(_ http.ResponseWriter, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			hangUp()
			<-r.Context().Done()
		})
		post(impatient, standby, "/", "x")
		expect(t, post(t.Context(), standby, "/", "x"), "503")
		standby.Close()
		log.SetOutput(io.Discard)
		if text := logged.String(); strings.Count(text, "not confirmed") != 1 || !strings.Contains(text, "deadline") {
			t.Errorf("the log is %q", text)
		}
	})
}
