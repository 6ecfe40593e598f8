// One socket, from its dial through TLS and the handshake.
'use strict'

const { crypto, net, tls } = require('./builtins.cjs')
const { AuthError, Handshake } = require('./core/handshake.cjs')
const { identityOptions } = require('./settings/identity.cjs')
const timers = require('./timers.cjs')

/** @typedef {import('./core/handshake.cjs').Welcome} Welcome */
/**
 * @typedef {object} Target
 * @property {string} host the name that a certificate must have
 * @property {string} ip
 * @property {number} port
 * @property {Buffer} secret
 * @property {Buffer} name of this client
 * @property {import('node:tls').ConnectionOptions | undefined} tls
 */

const HANDSHAKE_MS = 5000
const EXPORTER_LABEL = 'EXPORTER-ticketing-v1'
/** The codes of a certificate that is not trusted. Deno tells of that in no other way. */
const CERTIFICATE_FAULTS = /^(CERT_|UNABLE_TO_|INVALID_CA$|INVALID_PURPOSE$)|SELF_SIGNED/

/** All plaintext sockets read into this buffer, whose bytes are used before the next read. */
const inbox = Buffer.allocUnsafeSlow(64 << 10)

/** Connection does not keep the program running, once TCP has connected. */
class Connection {
  /** @type {Promise<Welcome>} Settles when the server has proved itself, or has not. */
  welcome
  /** @type {(buffer: Buffer, length: number) => void} */
  #onBytes = () => {}
  /** @type {(error: Error) => void} */
  #onEnd = () => {}
  /** @type {Buffer[]} What came between the welcome and listen. */
  #early = []
  /** @type {Error | undefined} */
  #error
  /** @type {Handshake | undefined} */
  #handshake
  #raw
  /** The raw socket, or the TLS socket over it once TCP has connected. */
  #socket

  /** @param {Target} target */
  constructor(target) {
    const callback = (/** @type {number} */ length) => {
      this.#onBytes(inbox, length)
      return true
    }
    const onread = target.tls ? undefined : { buffer: inbox, callback }
    const options = { host: target.ip, port: target.port, noDelay: true, onread }
    this.#raw = timers.withRealTicks(() => net.connect(options)).unref()
    this.#socket = this.#raw
    this.#watch(this.#raw)
    if (target.tls) this.#raw.once('connect', () => timers.withRealTicks(() => this.#startTls(target)))
    this.welcome = this.#shakeHands(target)
  }

  get isConnecting() { return this.#raw.connecting }

  /**
   * Hands on what follows the welcome.
   * @param {(buffer: Buffer, length: number) => void} onBytes must not keep the buffer
   * @param {(error: Error) => void} onEnd
   */
  listen(onBytes, onEnd) {
    this.#onBytes = onBytes
    this.#onEnd = onEnd
    for (const bytes of this.#early.splice(0)) onBytes(bytes, bytes.length)
    if (this.#error) onEnd(this.#error)
  }

  /** @param {Buffer} bytes */
  write(bytes) { timers.withRealTicks(() => this.#socket.write(bytes)) }

  /**
   * @param {Error} error
   * @param {boolean} discard has the kernel drop what it has not sent yet
   */
  close(error = new Error('closed by this client'), discard = false) {
    if (this.#error) return
    this.#error = error
    timers.withRealTicks(() => {
      if (discard && !this.#raw.destroyed && !this.#socket.destroyed) this.#raw.resetAndDestroy()
      else this.#socket.destroy()
    })
    this.#onEnd(error)
  }

  /**
   * It waits for TCP, because Deno crashes if a TLS socket is destroyed while the one below it still connects.
   * @param {Target} target
   */
  #startTls(target) {
    if (this.#error) return
    this.#socket = tls.connect({ ...target.tls, ...identityOptions(target.host), socket: this.#raw }).unref()
    this.#socket.on('data', (/** @type {Buffer} */ bytes) => this.#onBytes(bytes, bytes.length))
    this.#watch(this.#socket)
  }

  /** @param {import('node:net').Socket} socket */
  #watch(socket) {
    socket.on('error', error => this.close(this.#explain(error)))
    socket.on('close', () => {
      // A faked process.nextTick holds the event 'error' back.
      if (socket.errored) this.close(this.#explain(socket.errored))
      else if (socket === this.#socket) this.close(new Error(`closed by the server${this.#advice()}`))
    })
  }

  /**
   * @param {Target} target
   * @returns {Promise<Welcome>}
   */
  #shakeHands({ secret, name }) {
    return new Promise((resolve, reject) => {
      const timer = timers.after(HANDSHAKE_MS, () => this.close(new Error(`no answer within 5 s${this.#advice()}`)))
      this.#onEnd = error => {
        timer.cancel()
        reject(error)
      }
      this.#onBytes = (buffer, length) => {
        try {
          this.#handshake ??= new Handshake(secret, name, crypto.randomBytes(32), this.#binding())
          const { hello, welcome } = this.#handshake.receive(buffer.subarray(0, length))
          if (hello) this.write(hello)
          if (!welcome) return
          timer.cancel()
          this.#early.push(welcome.rest)
          this.#onBytes = (more, count) => void this.#early.push(Buffer.from(more.subarray(0, count)))
          resolve(welcome)
        } catch (error) {
          this.close(/** @type {Error} */ (error))
        }
      }
    })
  }

  #binding() {
    if (!(this.#socket instanceof tls.TLSSocket)) return Buffer.alloc(0)
    if (!this.#socket.exportKeyingMaterial) { // Deno has no exporter, so it uses the protocol's other kind of binding.
      const certificate = this.#socket.getPeerCertificate().raw
      return Buffer.concat([Buffer.alloc(1), crypto.createHash('sha256').update(certificate).digest()])
    }
    // Under TLS 1.2 an empty context differs from none. Node's types want one, and Node does not.
    return this.#socket.exportKeyingMaterial(32, EXPORTER_LABEL, /** @type {never} */ (undefined))
  }

  /** Says what to check if the server has not sent its greeting. */
  #advice() {
    if (this.#handshake?.isGreeted) return ''
    if (this.isConnecting) return ' (is the address right, and a server running there?)'
    if (this.#socket !== this.#raw) return ' (is it the client port? the server may want a client certificate)'
    return ' (is it the client port? if the server speaks TLS, set TICKETING_TLS_CA)'
  }

  /** @param {NodeJS.ErrnoException & { reason?: string }} error */
  #explain(error) {
    const { code = '', reason = error.message } = error
    const options = { cause: error }
    if (error.syscall === 'connect') {
      return new Error(`${code} (is the address right, and a server running there?)`, options)
    }
    if (code === 'ERR_SSL_WRONG_VERSION_NUMBER' || code === 'ERR_SSL_PACKET_LENGTH_TOO_LONG') {
      return new Error('the server answers in plaintext: leave TLS out, or use the port that speaks it', options)
    }
    const isDistrusted = this.#socket instanceof tls.TLSSocket &&
      (this.#socket.authorizationError?.toString() === code || CERTIFICATE_FAULTS.test(code))
    return isDistrusted || code.includes('_ALERT_') ? new AuthError(`TLS: ${reason}`, options) : error
  }
}

exports.Connection = Connection
