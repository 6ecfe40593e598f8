package nodestatus

// Link is what a node sees of the peer port of another seat at present.
type Link struct {
	Seat int      `json:"seat"`
	Addr string   `json:"addr"`
	Code LinkCode `json:"code"`
	// Error is the text of the last error. It is empty if the code is LinkOK, and may quote the other node.
	Error string `json:"error"`
	// ForMs is for how long the link has had this code.
	ForMs int64 `json:"for_ms"`
}

// LinkCode says what was seen in an attempt to reach a node.
type LinkCode string

// The codes of a link.
const (
	LinkOK          LinkCode = "ok"
	LinkNoName      LinkCode = "no_name"
	LinkNoAnswer    LinkCode = "no_answer"
	LinkRefused     LinkCode = "refused"
	LinkStalls      LinkCode = "stalls"
	LinkTLS         LinkCode = "tls"
	LinkCertificate LinkCode = "certificate"
	LinkSecret      LinkCode = "secret"
	LinkVersion     LinkCode = "version"
	LinkOtherNode   LinkCode = "other_node"
)

// Describe puts the code into the words that the commands, the log and the status page share.
func (c LinkCode) Describe() string {
	switch c {
	case LinkOK:
		return "a working connection"
	case LinkNoName:
		return "a name that does not resolve"
	case LinkNoAnswer:
		return "no answer"
	case LinkRefused:
		return "a closed port"
	case LinkStalls:
		return "a connection whose handshake does not finish"
	case LinkTLS:
		return "TLS on one side only"
	case LinkCertificate:
		return "a certificate that is not accepted"
	case LinkSecret:
		return "another cluster secret"
	case LinkVersion:
		return "an incompatible version"
	case LinkOtherNode:
		return "a node of another seat or cluster"
	}
	return string(c) // A later release may know more codes.
}
