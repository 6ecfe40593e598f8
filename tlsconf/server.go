package tlsconf

import (
	"bytes"
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// reloadInterval is how often handshakes look at the files at most.
const reloadInterval = time.Second

// ServerFiles names the PEM files of a server.
type ServerFiles struct {
	Cert     string // the server's certificate, then the intermediates
	Key      string
	ClientCA string // if not empty, clients must show a certificate from one of these
}

// Reloader is a server's TLS configuration that follows its files. It is safe for concurrent use.
type Reloader struct {
	// Set before the first handshake, immutable after.

	// Now is the clock by which the files are looked at once a second; nil: they are looked at in each handshake.
	Now func() time.Time
	// OnError is told once of each trouble that a look at the files finds; the configuration before stays in force.
	// It may be nil, and must not call the Reloader.
	OnError func(error)
	// OnChange is told when other files have come into force. It may be nil, and must not call the Reloader.
	OnChange func()
	// OnDates is told what Dates says, if anything, by Reload, and once by the handshake that finds something else to
	// say. It may be nil, is not called without Now, and must not call the Reloader.
	OnDates func(string)
	// Check is asked before changed files come into force. It gets copies of the Reloader that keep the files in use
	// and the changed files. After an error the files in use stay, and the next look asks again. It may be nil, and
	// must not call the Reloader itself.
	Check func(inUse, changed *Reloader) error
	// AllowPlaintext tells the ports and dialers that use these files that the other side may have no TLS. It changes
	// none of the configurations that the Reloader returns.
	AllowPlaintext bool

	files   ServerFiles
	frozen  bool // It is a copy for Check, and reads no file.
	current atomic.Pointer[serverConfig]
	refuses atomic.Bool // The last reading of the files has failed.

	mu sync.Mutex // held while the files are read
	// Guarded by mu.
	next     time.Time // the files are next looked at then
	reported string    // the trouble that OnError was told of last
	told     string    // what OnDates was told last
}

// serverConfig is what one reading of the files came to. It is immutable.
type serverConfig struct {
	cert, key, clientCA []byte // as read
	tls                 *tls.Config
	valid               []validity          // of the certificate, of each CA behind it, and of a client CA
	authorities         []*x509.Certificate // behind the certificate, and in the file of client CAs
	trusted             map[string]bool     // the public keys of the client CAs
}

// NewServer reads the files. An error names the file and what is wrong with it.
func NewServer(files ServerFiles) (*Reloader, error) {
	r := &Reloader{files: files}
	return r, r.load()
}

// Config returns a configuration that uses, in each handshake, the files as they are by then. Of a nil Reloader it is nil: plaintext.
func (r *Reloader) Config() *tls.Config {
	if r == nil {
		return nil
	}
	c := r.current.Load().tls.Clone()
	c.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) { return r.Present(), nil }
	return c
}

// Present returns the configuration that the files give now. It shows one certificate, the first of its Certificates.
func (r *Reloader) Present() *tls.Config {
	r.look()
	return r.current.Load().tls
}

// Validity returns when that one of the certificates in use is valid that expires first, as Dates judges them. If a
// certificate expires together with its CA, the CA counts, because renewing the certificate would not help.
func (r *Reloader) Validity() (notBefore, notAfter time.Time) {
	first := slices.MinFunc(r.current.Load().valid, func(a, b validity) int {
		return cmp.Or(a.notAfter.Compare(b.notAfter), a.notBefore.Compare(b.notBefore))
	})
	return first.notBefore, first.notAfter
}

// Authorities returns the CAs that the files hold: those behind the certificate, and all client CAs. Each comes once,
// and the one that expires first comes first. The caller must not change the certificates.
func (r *Reloader) Authorities() []*x509.Certificate {
	return slices.Clone(r.current.Load().authorities)
}

// Trusts reports whether one of the chains that a handshake has verified still leads to a client CA. A CA is known by
// its key, and dates do not count: a connection outlasts the expiry of its certificates. Trusts reads no file.
func (r *Reloader) Trusts(chains [][]*x509.Certificate) bool {
	trusted := r.current.Load().trusted
	for _, chain := range chains {
		for _, certificate := range slices.Backward(chain) {
			if trusted[string(certificate.RawSubjectPublicKeyInfo)] {
				return true
			}
		}
	}
	return false
}

// Reload reads the files now, and tells OnDates what Dates says, if anything. After an error the configuration before stays in force.
func (r *Reloader) Reload() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	err := r.load()
	r.told = ""
	r.tellDates()
	return err
}

// Refuses reports whether the files could not be used when they were last read. It reads no file.
func (r *Reloader) Refuses() bool { return r.refuses.Load() }

// look reads the files if it is time to. It does not wait for another handshake that does.
func (r *Reloader) look() {
	if !r.mu.TryLock() {
		return
	}
	defer r.mu.Unlock()
	if r.Now != nil {
		now := r.Now()
		if left := r.next.Sub(now); left > 0 && left <= reloadInterval { // more is left if the clock was set back
			return
		}
		r.next = now.Add(reloadInterval)
	}
	err := r.load()
	r.tellDates()
	if err == nil {
		r.reported = ""
		return
	}
	if text := err.Error(); text != r.reported && r.OnError != nil {
		r.reported = text
		r.OnError(err)
	}
}

// load puts what the files say into force. Contents are compared and not modification times: these are coarse, and
// survive the swap of a symbolic link.
func (r *Reloader) load() (err error) {
	if r.frozen {
		return nil
	}
	defer func() { r.refuses.Store(err != nil) }()
	var c serverConfig
	if c.cert, err = readFile("TLS certificate", r.files.Cert); err != nil {
		return err
	}
	if c.key, err = readFile("TLS key", r.files.Key); err != nil {
		return err
	}
	if r.files.ClientCA != "" {
		if c.clientCA, err = readFile("TLS client CA", r.files.ClientCA); err != nil {
			return err
		}
	}
	if old := r.current.Load(); old != nil && bytes.Equal(c.cert, old.cert) && bytes.Equal(c.key, old.key) && bytes.Equal(c.clientCA, old.clientCA) {
		return nil
	}
	pair, err := parsePair(r.files.Cert, r.files.Key, c.cert, c.key)
	if err != nil {
		return err
	}
	c.authorities = chainBehind(&pair)
	c.valid = chainValidity("TLS certificate "+r.files.Cert, pair.Leaf, c.authorities)
	c.tls = &tls.Config{
		MinVersion:             tls.VersionTLS12,
		Certificates:           []tls.Certificate{pair},
		SessionTicketsDisabled: true,
		// What is written at once is one record, so that the lock server knows what the other side can read of it.
		DynamicRecordSizingDisabled: true,
	}
	if r.files.ClientCA != "" {
		cas, pool, err := parseCA("TLS client CA", r.files.ClientCA, c.clientCA)
		if err != nil {
			return err
		}
		c.tls.ClientCAs, c.tls.ClientAuth = pool, tls.RequireAndVerifyClientCert
		c.valid = append(c.valid, lastingValidity("TLS client CA "+r.files.ClientCA, cas))
		c.authorities = append(c.authorities, cas...)
		c.trusted = map[string]bool{}
		for _, ca := range cas {
			c.trusted[string(ca.RawSubjectPublicKeyInfo)] = true
		}
	}
	c.authorities = byExpiry(c.authorities)
	if r.Check != nil {
		if err := r.Check(r.current.Load().freeze(), c.freeze()); err != nil {
			return err
		}
	}
	r.current.Store(&c)
	if r.OnChange != nil {
		r.OnChange()
	}
	return nil
}

// freeze returns a Reloader that keeps c for ever.
func (c *serverConfig) freeze() *Reloader {
	r := &Reloader{frozen: true}
	r.current.Store(c)
	return r
}
