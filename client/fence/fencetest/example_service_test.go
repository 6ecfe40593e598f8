package fencetest

import (
	"context"
	"database/sql"
	"errors"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgconn/ctxwatch"
	"github.com/jackc/pgx/v5/stdlib"

	"ticketing.internal/client"
	"ticketing.internal/client/fence"
)

// This example is a service whose instances all take requests, while only their leader writes to PostgreSQL. It uses
// example_forward_test.go, example_lanes_test.go and example_write_test.go.

const (
	leadName     = "billing/orders"
	createOrders = "CREATE TABLE IF NOT EXISTS orders (id bigint PRIMARY KEY, body bytea NOT NULL)"
)

// newAPI stands for your own handlers. It is called at the start of each lead, so load any state into memory here.
// Only write is fenced: a leader that has just been replaced may still answer from its memory.
func newAPI(write writeFunc) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("PUT /orders/{id}", func(w http.ResponseWriter, r *http.Request) {
		id, err := strconv.ParseInt(r.PathValue("id"), 10, 64)
		if err != nil {
			http.Error(w, "the ID must be a number", http.StatusBadRequest)
			return
		}
		body, _ := io.ReadAll(r.Body) // The router has put it into memory.
		err = write(r.Context(), func(tx *sql.Tx) error {
			// The caller chooses the ID, so a retry makes no second order.
			_, err := tx.ExecContext(r.Context(), "INSERT INTO orders VALUES ($1, $2) ON CONFLICT DO NOTHING", id, body)
			return err
		})
		if err != nil {
			notConfirmed(w, r, err)
		}
	})
	return mux
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err) // Inside run, this would skip Close.
	}
}

func run() error {
	config, err := client.FromEnv()
	if err != nil {
		return err
	}
	if host, _, _ := net.SplitHostPort(config.Name); host == "" || net.ParseIP(host).IsUnspecified() {
		return errors.New("set TICKETING_NAME to the host:port at which the other instances reach this one")
	}
	broker, err := client.New(config)
	if err != nil {
		return err
	}
	defer broker.Close()
	db, err := openDatabase(os.Getenv("DATABASE_URL"))
	if err != nil {
		return err
	}
	defer db.Close()
	// Both statements share a transaction, and so the lock that lets several instances run Schema at once.
	if _, err := db.Exec(fence.Schema(fence.PostgreSQL) + ";" + createOrders); err != nil {
		return err
	}
	listener, err := net.Listen("tcp", config.Name) // An instance that cannot listen must not lead.
	if err != nil {
		return err
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	router := newRouter(broker, leadName)
	var background sync.WaitGroup
	background.Go(func() { standBy(ctx, broker, db, router) })
	defer background.Wait()

	mux := http.NewServeMux()
	mux.Handle("/", router)
	mux.HandleFunc("GET /healthz", func(http.ResponseWriter, *http.Request) {}) // A standby is ready too.
	server := &http.Server{
		Handler:      mux,
		ReadTimeout:  5 * time.Second,
		WriteTimeout: 15 * time.Second,
		IdleTimeout:  2 * time.Minute,
	}
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	select {
	case err = <-failed:
	case <-ctx.Done():
	}

	stop() // The lead passes on at once. The next leader's openLanes waits for our open transactions.
	grace, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	return errors.Join(err, server.Shutdown(grace))
}

func openDatabase(url string) (*sql.DB, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	// By default, pgx cancels a statement in the background. If we exited first, the statement would keep its lane.
	config.BuildContextWatcherHandler = func(conn *pgconn.PgConn) ctxwatch.Handler {
		return &pgconn.CancelRequestContextWatcherHandler{Conn: conn, DeadlineDelay: time.Second}
	}
	db := stdlib.OpenDB(*config)
	db.SetMaxOpenConns(20) // 16 are for the lanes.
	db.SetMaxIdleConns(20)
	return db, nil
}

// standBy leads whenever it can, until ctx ends.
func standBy(ctx context.Context, broker *client.Broker, db *sql.DB, router *router) {
	work := func(ctx context.Context, lead *client.Leadership) error {
		// If we cannot reach the database, let another instance try.
		opening, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		write, err := openLanes(opening, db, leadName, lead.Token())
		if err != nil {
			return err
		}
		slog.Info("leading", "token", lead.Token())
		router.serve(lead, newAPI(write))
		return nil
	}
	for {
		err := broker.Lead(ctx, leadName, client.Forever, 30*time.Second, work)
		if err != nil && ctx.Err() == nil {
			slog.Error("not leading", "error", err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(time.Second):
		}
	}
}
