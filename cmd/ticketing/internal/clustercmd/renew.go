package clustercmd

import (
	"crypto/x509"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/tlsconf"
)

// RenewCommand returns the command `ticketing cluster renew`.
func RenewCommand() *cli.Command {
	c := &cli.Command{
		Name:    "cluster renew",
		Args:    "FOLDER",
		Takes:   1,
		Summary: "renew the TLS certificates of a cluster, or change its CAs",
		Details: `FOLDER is the folder that ticketing cluster init wrote. Each certificate in it gets a new
key and new dates, signed by the certificate authorities (CAs) in FOLDER/operator. The CAs, secrets and variables do not
change, so old and new certificates work together. A certificate cannot outlast its CA, and the command warns if it has
to shorten one. Each file keeps its owner, group and permissions, and symbolic links stay.

This command contacts no node. Afterwards, copy the .crt and .key files to their machines, and run systemctl reload
ticketing on each node.

To change the CAs, run the command three times: with --new-ca, with no flag, and with --drop-old-ca. After each run,
copy the files to all nodes and clients before you continue.`,
		Exits:   []string{"0 done", cannotWrite, wrongUsage, "78 a CA or a certificate cannot be used"},
		Example: "ticketing cluster renew my-cluster",
	}
	valid := c.Flags.Duration("valid", certificateLifetime, "how long the new certificates are valid")
	newCA := c.Flags.Bool("new-ca", false, "renew nothing, but add new CAs, which later renewals use")
	from := folderFlag(c, "from", "with --new-ca: take ca.crt, node-ca.crt or both, and their keys, from this `folder`")
	dropOld := c.Flags.Bool("drop-old-ca", false, "renew nothing, but remove the old CAs from the CA files")
	c.Run = func(p *cli.Process, args []string) error {
		switch {
		case *valid < time.Minute || *valid > authorityLifetime:
			return cli.UsageError("--valid %v: allowed: 1m to %v", *valid, authorityLifetime)
		case *newCA && *dropOld:
			return cli.UsageError("--new-ca and --drop-old-ca are separate steps: see %s", changeOfCA)
		case *from != "" && !*newCA:
			return cli.UsageError("--from goes with --new-ca")
		case *valid != certificateLifetime && (*newCA || *dropOld):
			return cli.UsageError("--valid is for certificates, and --new-ca and --drop-old-ca renew none")
		}
		r, err := readRenewal(auth.CleanPath(args[0]))
		switch {
		case err != nil:
		case *newCA:
			err = r.planNewCAs(*from, time.Now())
		case *dropOld:
			err = r.planDropOfOldCAs()
		default:
			err = r.planCertificates(time.Now(), *valid)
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
	return c
}

// renewal is one run of `cluster renew`: what it has read from the cluster's folder, and what it will change there.
type renewal struct {
	dir          string
	cas          map[string]*authority // the operator's, by the name of their file
	certificates []certificateFile     // in all folders, including copies of the CA files

	changes          []fileChange
	report, warnings strings.Builder
}

// certificateFile is a .crt file, and the first certificate in it.
type certificateFile struct {
	path  string
	first *x509.Certificate
}

func readRenewal(dir string) (*renewal, error) {
	r := &renewal{dir: dir, cas: map[string]*authority{}}
	for _, name := range []string{serverCAFile, nodeCAFile} {
		ca, err := loadAuthority(filepath.Join(dir, "operator", name))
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
		first, err := readCertificate(path)
		if err != nil {
			return nil, err
		}
		r.certificates = append(r.certificates, certificateFile{path, first})
	}
	return r, nil
}

// authorityOf returns the authority whose file trusts f, or nil. Both files may hold the same CA, so the name of f
// decides which is asked first.
func (r *renewal) authorityOf(f certificateFile) *authority {
	order := []string{serverCAFile, nodeCAFile}
	if strings.HasPrefix(filepath.Base(f.path), "node") {
		order = []string{nodeCAFile, serverCAFile}
	}
	for _, name := range order {
		if issuerOf(f.first, r.cas[name].trusted) != nil {
			return r.cas[name]
		}
	}
	return nil
}

// planCertificates issues a successor for each certificate that the operator's CAs trust.
func (r *renewal) planCertificates(now time.Time, lifetime time.Duration) error {
	successors := map[string]tlsconf.KeyPair{} // by the old certificate, which links may show in several folders
	for _, f := range r.certificates {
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
			if pair, err = ca.issue(subjectOf(f.first), now, lifetime); err != nil {
				return fmt.Errorf("%s: %w", f.path, err)
			}
			successors[string(f.first.Raw)] = pair
		}
		issued, err := parseCertificates(pair.Cert)
		if err != nil {
			return err
		}
		r.changes = append(r.changes, fileChange{keyBeside(f.path), pair.Key}, fileChange{f.path, pair.Cert})
		fmt.Fprintf(&r.report, "%s: valid until %s\n", f.path, formatTime(issued[0].NotAfter))
	}
	warnIfShortened(&r.warnings, now, lifetime, r.cas[serverCAFile], r.cas[nodeCAFile])
	return nil
}
