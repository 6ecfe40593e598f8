package folder

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"ticketing.internal/cmd/ticketing/internal/certificates"
)

// planNewCAs is the first step of a change of CAs. Each CA file gets the new CA beside the old one, and the operator
// gets the new key. The new CAs come from the folder from, or are made if it is empty.
func (r *renewal) planNewCAs(from string, now time.Time) error {
	for _, name := range []string{serverCAFile, nodeCAFile} {
		next, err := nextAuthority(name, from, now)
		if err != nil {
			return err
		}
		if next == nil {
			continue
		}
		key := certificates.KeyBeside(filepath.Join(r.dir, "operator", name))
		if target := realPath(key); filepath.Dir(target) != realPath(filepath.Dir(key)) {
			return fmt.Errorf("%s is a link to %s, and --new-ca would overwrite that key, which others may need: "+
				"replace the link with a copy", key, target)
		}
		trusted := slices.Clone(next.Trusted)
		for _, old := range r.cas[name].Trusted {
			if !slices.ContainsFunc(trusted, old.Equal) {
				trusted = append(trusted, old)
			}
		}
		// The key is replaced last. If the command is interrupted before that, the old CA still issues.
		r.planTrust(name, trusted)
		r.changes = append(r.changes, fileChange{key, next.Key()})
		fmt.Fprintf(&r.report, "%s: added the CA %q, valid until %s\n",
			name, next.Certificate.Subject.CommonName, certificates.FormatTime(next.FirstToExpire().NotAfter))
	}
	if len(r.changes) == 0 {
		return fmt.Errorf("--from %s: the folder has neither %s nor %s", from, serverCAFile, nodeCAFile)
	}
	r.report.WriteString("Give the CA files to all nodes and clients, and update the copy in each team's folder. " +
		"Only then run `ticketing cluster renew` without a flag.\n")
	return nil
}

// nextAuthority returns the CA that will issue in place of the one in the file name, or nil if that one stays.
func nextAuthority(name, from string, now time.Time) (*certificates.Authority, error) {
	if from == "" {
		title := map[string]string{serverCAFile: serverCAName, nodeCAFile: nodeCAName}[name]
		return certificates.NewAuthority(title+" "+certificates.FormatTime(now), now)
	}
	path := filepath.Join(from, name)
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	next, err := certificates.LoadAuthority(path)
	if err != nil {
		return nil, err
	}
	if end := next.FirstToExpire().NotAfter; end.Before(now) {
		return nil, fmt.Errorf("%s expired at %s: give a CA that is still valid", path, certificates.FormatTime(end))
	}
	return next, nil
}

// planDropOfOldCAs is the last step of a change of CAs. Each CA file keeps only the issuing CA and the CAs above it.
func (r *renewal) planDropOfOldCAs() error {
	for _, f := range r.files {
		if ca := r.authorityOf(f); ca != nil && !f.first.IsCA && certificates.IssuerOf(f.first, ca.Chain()) == nil {
			return fmt.Errorf("%s is still from the old CA: first run `ticketing cluster renew` without a flag, "+
				"and give the new certificates to all nodes and clients", f.path)
		}
	}
	for _, name := range []string{serverCAFile, nodeCAFile} {
		kept := r.cas[name].Chain()
		r.planTrust(name, kept)
		for _, ca := range r.cas[name].Trusted {
			if slices.ContainsFunc(kept, ca.Equal) {
				continue
			}
			fmt.Fprintf(&r.report, "%s: removed the CA %q\n", name, ca.Subject.CommonName)
			if above := certificates.IssuerOf(ca, kept); above != nil {
				fmt.Fprintf(&r.warnings, "warning: %s keeps the CA %q, which has signed %q, so certificates from the "+
					"removed CA are still trusted. If its key was stolen, see %s\n",
					name, above.Subject.CommonName, ca.Subject.CommonName, certificates.ChangeOfCA)
			}
		}
	}
	if r.report.Len() == 0 {
		r.report.WriteString("The CA files have no old CA.\n")
	}
	return nil
}

// planTrust writes trusted into each folder's copy of the CA file name. A file of that name which begins with an
// unknown CA is not a copy, and stays as it is.
func (r *renewal) planTrust(name string, trusted []*x509.Certificate) {
	for _, f := range r.files {
		switch {
		case filepath.Base(f.path) != name:
		case slices.ContainsFunc(r.cas[name].Trusted, f.first.Equal):
			r.changes = append(r.changes, fileChange{f.path, certificates.Encode(trusted...)})
		default:
			fmt.Fprintf(&r.warnings, "%s is not changed: it has another CA than the operator's file\n", f.path)
		}
	}
}
