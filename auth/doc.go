// Package auth proves that both ends of a client connection know the same token, a secret of any
// bytes, which itself never crosses the wire. Its proofs do no I/O and draw no randomness. It also
// reads secrets and other settings, for servers and clients alike, and keeps secrets out of messages.
//
// The nonce that enters every proof is the text of the greeting: EncodedNonceSize characters, not
// the bytes that they stand for. The binding is empty on plaintext, and on TLS the 32 bytes of the
// exporter, so that a proof made for one TLS session is worth nothing in another. Clients without
// exporters use the hash of the server's certificate.
//
// Start with handshake.go. tokens.go has the secrets of clients, prefixes.go the keys that they
// allow, view.go the password that lists those keys, peerkeys.go the keys between nodes, and
// credential.go what lets a process found or join a cluster. secrets.go, values.go, addresses.go and
// files.go read what people write, and variables.go finds misspelled names.
package auth
