package clustercmd

import (
	"time"

	"ticketing.internal/auth"
	"ticketing.internal/cmd/internal/cli"
	"ticketing.internal/cmd/ticketing/internal/certificates"
	"ticketing.internal/cmd/ticketing/internal/folder"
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
	var r folder.Renew
	c.Flags.DurationVar(&r.Valid, "valid", certificates.Lifetime, "how long the new certificates are valid")
	c.Flags.BoolVar(&r.NewCA, "new-ca", false, "renew nothing, but add new CAs, which later renewals use")
	from := folderFlag(c, "from", "with --new-ca: take ca.crt, node-ca.crt or both, and their keys, from this `folder`")
	c.Flags.BoolVar(&r.DropOldCA, "drop-old-ca", false, "renew nothing, but remove the old CAs from the CA files")
	c.Run = func(p *cli.Process, args []string) error {
		switch {
		case r.Valid < time.Minute || r.Valid > certificates.AuthorityLifetime:
			return cli.UsageError("--valid %v: allowed: 1m to %v", r.Valid, certificates.AuthorityLifetime)
		case r.NewCA && r.DropOldCA:
			return cli.UsageError("--new-ca and --drop-old-ca are separate steps: see %s", certificates.ChangeOfCA)
		case *from != "" && !r.NewCA:
			return cli.UsageError("--from goes with --new-ca")
		case r.Valid != certificates.Lifetime && (r.NewCA || r.DropOldCA):
			return cli.UsageError("--valid is for certificates, and --new-ca and --drop-old-ca renew none")
		}
		r.Dir, r.From = auth.CleanPath(args[0]), *from
		return r.Run(p, time.Now())
	}
	return c
}
