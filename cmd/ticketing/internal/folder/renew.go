package folder

import (
	"crypto/x509"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/ticketing/internal/certificates"
	"ticketing.internal/tlsconf"
)

// Renew says what to renew in the folder Dir: the certificates, unless NewCA or DropOldCA is set.
type Renew struct {
	Dir       string
	Valid     time.Duration // New certificates are valid for this long.
	NewCA     bool
	From      string // The new CAs come from this folder. If it is empty, they are generated.
	DropOldCA bool
}

// Run changes the files, and prints what it has changed.
func (o Renew) Run(p *cli.Process, now time.Time) error {
	r, err := readRenewal(o.Dir)
	switch {
	case err != nil:
	case o.NewCA:
		err = r.planNewCAs(o.From, now)
	case o.DropOldCA:
		err = r.planDropOfOldCAs()
	default:
		err = r.planCertificates(now, o.Valid)
	}
	if err != nil {
		return cli.WithExit(cli.ExitConfig, err)
	}
	if err := replaceFiles(r.changes, &r.warnings); err != nil {
		return err
	}
	err = p.Print(r.report.String())
	fmt.Fprint(p.Stderr, r.warnings.String())
	return err
}

// renewal is one run of `cluster renew`: what it has read from the cluster's folder, and what it will change there.
type renewal struct {
	dir string
	// cas has the operator's CAs by the names of their files.
	cas map[string]*certificates.Authority
	// files has the certificates in all folders, including the copies of the CA files.
	files []certificateFile

	changes          []fileChange
	report, warnings strings.Builder
}

// certificateFile is a .crt file, and the first certificate in it.
type certificateFile struct {
	path  string
	first *x509.Certificate
}

func readRenewal(dir string) (*renewal, error) {
	r := &renewal{dir: dir, cas: map[string]*certificates.Authority{}}
	for _, name := range []string{serverCAFile, nodeCAFile} {
		ca, err := certificates.LoadAuthority(filepath.Join(dir, "operator", name))
		if err != nil {
			return nil, fmt.Errorf("%w. Name the folder that `ticketing cluster init` wrote, with TLS", err)
		}
		r.cas[name] = ca
	}
	names, err := fs.Glob(os.DirFS(dir), "*/*.crt")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		path := filepath.Join(dir, name)
		first, err := certificates.Read(path)
		if err != nil {
			return nil, err
		}
		r.files = append(r.files, certificateFile{path, first})
	}
	return r, nil
}

// authorityOf returns the authority whose file trusts f, or nil. Both files may hold the same CA, so the name of f
// decides which is asked first.
func (r *renewal) authorityOf(f certificateFile) *certificates.Authority {
	order := []string{serverCAFile, nodeCAFile}
	if strings.HasPrefix(filepath.Base(f.path), "node") {
		order = []string{nodeCAFile, serverCAFile}
	}
	for _, name := range order {
		if certificates.IssuerOf(f.first, r.cas[name].Trusted) != nil {
			return r.cas[name]
		}
	}
	return nil
}

// planCertificates issues a successor for each certificate that the operator's CAs trust.
func (r *renewal) planCertificates(now time.Time, lifetime time.Duration) error {
	// Links may show one certificate in several folders, so the successors are looked up by the old certificate.
	successors := map[string]tlsconf.KeyPair{}
	for _, f := range r.files {
		if f.first.IsCA {
			continue
		}
		ca := r.authorityOf(f)
		if ca == nil {
			fmt.Fprintf(&r.warnings, "%s is not renewed: it is from another CA\n", f.path)
			continue
		}
		pair, known := successors[string(f.first.Raw)]
		if !known {
			var err error
			if pair, err = ca.Issue(certificates.SubjectOf(f.first), now, lifetime); err != nil {
				return fmt.Errorf("%s: %w", f.path, err)
			}
			successors[string(f.first.Raw)] = pair
		}
		issued, err := certificates.Parse(pair.Cert)
		if err != nil {
			return err
		}
		r.changes = append(r.changes, pairChanges(f.path, pair)...)
		fmt.Fprintf(&r.report, "%s: valid until %s\n", f.path, certificates.FormatTime(issued[0].NotAfter))
	}
	certificates.WarnIfShortened(&r.warnings, now, lifetime, r.cas[serverCAFile], r.cas[nodeCAFile])
	return nil
}
