package server

// This file keeps the names that programs written against commit 26a69c2 use.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/server/config"
	"ticketing.internal/server/control"
	"ticketing.internal/server/node/alone"
	"ticketing.internal/server/node/engine"
	"ticketing.internal/server/system"
	"ticketing.internal/tlsconf"
)

type (
	// Config is [config.Config].
	Config = config.Config
	// ClusterConfig is [config.Cluster].
	ClusterConfig = config.Cluster
	// ConfigError is [config.Error].
	ConfigError = config.Error
	// Secret is [config.Secret].
	Secret = config.Secret
	// Prepared is [control.Prepared].
	Prepared = control.Prepared
	// Status is [engine.Status], the answer of /status.
	Status = engine.Status
	// StatusLeader is [engine.StatusLeader].
	StatusLeader = engine.StatusLeader
	// StatusLimits is [engine.StatusLimits].
	StatusLimits = engine.StatusLimits
	// StatusMember is [engine.StatusMember].
	StatusMember = engine.StatusMember
	// StatusReplacement is [engine.StatusReplacement].
	StatusReplacement = engine.StatusReplacement
)

// MaxTokenFloor is the largest value of Config.TokenFloor and NewDomain.TokenFloor.
const MaxTokenFloor = alone.MaxTokenBase

// The errors of a ControlClient are those of package control.
var (
	ErrClusterSecret      = control.ErrClusterSecret
	ErrClusterUnreachable = control.ErrClusterUnreachable
	ErrControlRejected    = control.ErrRejected
	ErrNoLeader           = control.ErrNoLeader
	ErrNodesUseTLS        = control.ErrNodesUseTLS
	ErrOutcomeUnknown     = control.ErrOutcomeUnknown
	ErrPeerCertificate    = control.ErrPeerCertificate
	ErrUnknownSeat        = control.ErrUnknownSeat
)

// DefaultConfig is [config.Default].
func DefaultConfig() Config { return config.Default() }

// ConfigFromEnv is [config.FromEnv].
func ConfigFromEnv(environ []string) (Config, error) { return config.FromEnv(environ) }

// CheckPeerAddress is [config.CheckDialAddress].
func CheckPeerAddress(addr string) error { return config.CheckDialAddress(addr) }

// ExitCode is [config.ExitCode].
func ExitCode(err error) int { return config.ExitCode(err) }

// NewLogger is [system.NewLogger].
func NewLogger(w io.Writer, level, format string) *slog.Logger {
	return system.NewLogger(w, level, format)
}

// AdminAddr returns the address of the admin endpoint, or nil if the endpoint is off.
func (s *Server) AdminAddr() net.Addr {
	addr, err := netip.ParseAddrPort(s.admin.Addr())
	if err != nil {
		return nil
	}
	return net.TCPAddrFromAddrPort(addr)
}

// Kill makes Run return without waiting for holders or for other nodes, as the end of its context does.
func (s *Server) Kill() {
	select {
	case s.failed <- nil:
	default: // Run already has a reason to return.
	}
}

// ControlConfig says how a ControlClient reaches a cluster.
type ControlConfig struct {
	Peers                  []string // Peers are peer addresses, as host:port. One that answers is enough.
	Secrets                [][]byte // Secrets are cluster secrets of at least 16 bytes. The first makes the proofs.
	TLSCert, TLSKey, TLSCA string   // These name PEM files. Set all of them if the nodes use TLS, and otherwise none.
}

// ControlClient is a [control.Client] whose CanStop always takes the seat's turn.
type ControlClient struct{ *control.Client }

// NewControlClient checks cfg, and calls [control.NewClient].
func NewControlClient(cfg ControlConfig) (*ControlClient, error) {
	if len(cfg.Peers) == 0 {
		return nil, errors.New("no peer address is given: set ControlConfig.Peers")
	}
	for _, addr := range cfg.Peers {
		if err := CheckPeerAddress(addr); err != nil {
			return nil, fmt.Errorf("peer address %q: %w", addr, err)
		}
	}
	secrets, err := auth.NewClusterSecrets(cfg.Secrets...)
	if err != nil {
		return nil, err
	}
	files := tlsconf.ServerFiles{Cert: cfg.TLSCert, Key: cfg.TLSKey, ClientCA: cfg.TLSCA}
	certificate, err := config.PeerCertificate(files)
	if err != nil {
		return nil, err
	}
	return &ControlClient{control.NewClient(slices.Clone(cfg.Peers), secrets, certificate)}, nil
}

// CanStop asks whether the node in seat may stop now. A yes gives that seat the turn to stop.
func (c *ControlClient) CanStop(ctx context.Context, seat int) (yes bool, why string, err error) {
	return c.Client.CanStop(ctx, seat, true)
}

// NewDomain is a [control.NewDomain] whose secrets are plain bytes.
type NewDomain struct {
	Secrets    [][]byte
	Seats      map[int]string
	Valid      time.Duration
	TokenFloor uint64
	AfterLoss  bool
}

// Mint calls [control.NewDomain.Mint].
func (d *NewDomain) Mint(now time.Time) (credential string, ends time.Time, err error) {
	secrets, err := auth.NewClusterSecrets(d.Secrets...)
	if err != nil {
		return "", time.Time{}, err
	}
	domain := control.NewDomain{
		Secrets: secrets, Seats: d.Seats, Valid: d.Valid, TokenFloor: d.TokenFloor, AfterLoss: d.AfterLoss,
	}
	return domain.Mint(now)
}

// KeyPage decodes the answer of /keys.
type KeyPage struct {
	Keys []KeyEntry `json:"keys"`
	Next *string    `json:"next"` // Next is the parameter "after" for the next page. It is nil on the last page.
}

// KeyEntry is one held key of a KeyPage.
type KeyEntry struct {
	Key       string    `json:"key"`
	Owner     uint64    `json:"owner,string"` // Owner is 0 unless the request had the admin secret.
	Token     *Token    `json:"token"`        // Token is nil unless the request had the admin secret.
	Name      *string   `json:"name"`         // Name is nil if another node granted the lock.
	Addr      *string   `json:"addr"`         // Addr is nil if another node granted the lock.
	GrantedAt time.Time `json:"granted_at"`
	LeaseEnd  time.Time `json:"lease_end"`
	Waiters   *int      `json:"waiters"` // Waiters is nil on a follower.
}

// Token is a fencing token. In JSON it is a decimal string, because many readers lose precision above 2^53.
type Token uint64

// MarshalText returns the decimal number.
func (t Token) MarshalText() ([]byte, error) { return strconv.AppendUint(nil, uint64(t), 10), nil }

// UnmarshalText reads a decimal number.
func (t *Token) UnmarshalText(text []byte) error {
	n, err := strconv.ParseUint(string(text), 10, 64)
	if err != nil {
		return fmt.Errorf("reading a token: %w", err)
	}
	*t = Token(n)
	return nil
}
