// The client's side of the handshake, in which both sides prove that they know the secret.
'use strict'

const { createHmac, timingSafeEqual } = require('../builtins.cjs').crypto
const { quote } = require('../settings/quoting.cjs')
const { Op, Reply } = require('./wire.cjs')

/**
 * @typedef {object} Welcome
 * @property {boolean} serves
 * @property {number} maxInFlight
 * @property {string} domain in hexadecimal
 * @property {string} leader its address, or ''
 * @property {Buffer} rest what came behind the welcome
 */

const MAX_GREETING_BYTES = 256
const WELCOME_BYTES = 56

/** AuthError says that a secret or a certificate was refused, by either side. */
class AuthError extends Error {
  /**
   * @param {string} reason
   * @param {ErrorOptions} [options]
   */
  constructor(reason, options) { super(`authentication failed: ${reason}`, options) }
}

/** SecretRefused says that the server did not accept this client's proof. */
class SecretRefused extends AuthError {}

/** SingleAmongOthers refuses a single server, because another of the addresses could grant the same lock. */
class SingleAmongOthers extends AuthError {
  constructor() {
    super('')
    this.message = 'it is a single server, which shares no locks with any other: ' +
      'give this client only one address, or the addresses of one cluster'
    Error.captureStackTrace(this) // The stack begins with the message.
  }
}

class Handshake {
  #secret
  #name
  #clientNonce
  #binding
  /** @type {Buffer | undefined} The server's, from its greeting. */
  #nonce
  #received = Buffer.alloc(0)

  /**
   * @param {Buffer} secret
   * @param {Buffer} name
   * @param {Buffer} clientNonce 32 random bytes
   * @param {Buffer} binding ties the proofs to the TLS session; it is empty on plaintext
   */
  constructor(secret, name, clientNonce, binding) {
    this.#secret = secret
    this.#name = name
    this.#clientNonce = clientNonce
    this.#binding = binding
  }

  get isGreeted() { return this.#nonce !== undefined }

  /**
   * Takes bytes of the server. Returns the hello when that is to be sent, and at last the verified welcome.
   * @param {Buffer} bytes
   * @returns {{ hello?: Buffer, welcome?: Welcome }}
   */
  receive(bytes) {
    this.#received = Buffer.concat([this.#received, bytes])
    return this.#nonce ? { welcome: this.#readWelcome(this.#nonce) } : { hello: this.#answerGreeting() }
  }

  #answerGreeting() {
    const end = this.#received.indexOf('\n')
    if (end < 0 && this.#received.length < MAX_GREETING_BYTES) return undefined
    const line = this.#received.toString('latin1', 0, end < 0 ? MAX_GREETING_BYTES : end)
    if (/^E[a-z_]+$/.test(line)) throw new Error(`refused: ${line.slice(1)}`)
    if (!/^SHA256 [\w-]{43}$/.test(line)) {
      throw new Error(`this is no Ticketing server: it says ${quote(line.slice(0, 40))}`)
    }
    this.#nonce = Buffer.from(line.slice('SHA256 '.length))
    this.#received = this.#received.subarray(end + 1)
    const proof = this.#prove('client', this.#nonce, this.#clientNonce, this.#binding, this.#name)
    return Buffer.concat([Buffer.from([1, this.#name.length, 0, 0]), this.#clientNonce, proof, this.#name])
  }

  /** @param {Buffer} nonce */
  #readWelcome(nonce) {
    const bytes = this.#received
    if (bytes[0] === Op.ERROR) {
      const refusal = new Reply()
      if (refusal.decode(bytes, 0, bytes.length) === 0) return undefined
      if (refusal.codeName !== 'auth_failed') throw new Error(`refused: ${refusal.reason}`)
      throw new SecretRefused(`the server refused the secret (${refusal.reason})`)
    }
    if (bytes.length < WELCOME_BYTES) return undefined
    const [version, role] = bytes
    if (version !== 1 || (role !== 1 && role !== 2)) throw new Error('the server sent a malformed welcome')
    const length = WELCOME_BYTES + bytes.readUInt16BE(2)
    if (bytes.length < length) return undefined
    if (!timingSafeEqual(bytes.subarray(24, 56), this.#prove('server', this.#clientNonce, nonce, this.#binding))) {
      throw new AuthError('the server has another secret; check TICKETING_TOKEN')
    }
    return {
      serves: role === 1,
      maxInFlight: bytes.readUInt32BE(4),
      domain: bytes.toString('hex', 8, 24),
      leader: bytes.toString('utf8', WELCOME_BYTES, length),
      rest: bytes.subarray(length)
    }
  }

  /**
   * @param {'client' | 'server'} side
   * @param {Buffer[]} parts
   */
  #prove(side, ...parts) {
    return createHmac('sha256', this.#secret).update(`ticketing v1 ${side}\0`).update(Buffer.concat(parts)).digest()
  }
}

exports.AuthError = AuthError
exports.SecretRefused = SecretRefused
exports.SingleAmongOthers = SingleAmongOthers
exports.Handshake = Handshake
