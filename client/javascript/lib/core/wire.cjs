// The frames of protocol v1, as docs/internals/protocol.md lays them out.
'use strict'

const { escapeText } = require('../settings/quoting.cjs')

/**
 * An owner's 64 bits are two signed halves, because a BigInt would be slow as the key of a table.
 * @typedef {{ high: number, low: number }} Owner
 */

const HEADER_BYTES = 24
const MAX_FRAME_BYTES = HEADER_BYTES + 128
const MAX_WAIT_MS = 3_600_000
const MAX_LEASE_MS = 250_000
const MAX_LEAD_AGE_MS = 2 ** 32 - 1

const WITHDRAWAL_TOKEN = 0n
const RECALL_TOKEN = 2n ** 64n - 1n
/** @type {Owner} */
const FEATURES_OWNER = { high: -1, low: -1 }
/** @type {Owner} */
const NO_OWNER = { high: 0, low: 0 }

const Op = Object.freeze({
  ACQUIRE: 0x41, LEAD: 0x44, EXTEND: 0x58, RELEASE: 0x52, RELEASE_AT_CLOSE: 0x43, PING: 0x50, NODES: 0x4c,
  GRANTED: 0x41, TIMEOUT: 0x54, RELEASED: 0x52, NOT_HELD: 0x4e, BUSY: 0x42, ERROR: 0x45, MOVED: 0x4d, PONG: 0x50,
  NOTED: 0x43, NODE: 0x4c
})

/** The names of the codes of B and E. */
const BUSY_NAMES = ['', 'no_leader', 'not_leader', 'shutting_down', 'too_many_keys', 'too_many_waiters',
  'too_many_in_flight', 'recovering', 'overloaded']
const ERROR_NAMES = ['', 'malformed', 'invalid_key', 'invalid_wait', 'invalid_lease', 'invalid_owner', 'auth_failed',
  'unsupported_version', 'indeterminate', 'too_many_connections']
/** A B has no text. This is what its code `recovering` means. */
const RECOVERING = 'earlier leases may still run, or a single server cannot write its state file; ' +
  '`ticketing status` says why'

/**
 * A DataView reads and writes a BigInt several times faster than a Buffer does.
 * @param {Buffer} bytes
 */
const viewOf = bytes => new DataView(bytes.buffer, bytes.byteOffset, bytes.length)

/**
 * Returns the number of bytes. For a short text in ASCII, this loop is faster than the call into the runtime.
 * @param {Buffer} buffer
 * @param {string} text
 * @param {number} at
 */
function writeText(buffer, text, at) {
  if (text.length > 48) return buffer.write(text, at)
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i)
    if (code > 0x7f) return buffer.write(text, at)
    buffer[at + i] = code
  }
  return text.length
}

/** Encoder collects requests for one write. */
class Encoder {
  #buffer = Buffer.allocUnsafe(4096)
  #view = viewOf(this.#buffer)
  #start = 0
  #end = 0

  get isEmpty() { return this.#start === this.#end }

  /**
   * @param {number} op Op.ACQUIRE or Op.LEAD
   * @param {Owner} owner
   * @param {string} key
   * @param {number} waitMs
   * @param {number} leaseMs
   * @param {number} ageMs
   */
  acquire(op, owner, key, waitMs, leaseMs, ageMs) {
    const at = this.#begin(op, owner, key, waitMs)
    this.#buffer.writeUInt32BE(leaseMs, at + 16)
    this.#buffer.writeUInt32BE(ageMs, at + 20)
  }

  /**
   * @param {Owner} owner names only this request
   * @param {string} key
   * @param {number} leaseMs
   * @param {Owner} lead
   */
  extend(owner, key, leaseMs, lead) {
    const at = this.#begin(Op.EXTEND, owner, key, leaseMs)
    this.#buffer.writeInt32BE(lead.high, at + 16)
    this.#buffer.writeInt32BE(lead.low, at + 20)
  }

  /**
   * @param {Owner} owner
   * @param {string} key
   * @param {bigint} token
   */
  release(owner, key, token) {
    const at = this.#begin(Op.RELEASE, owner, key, 0)
    this.#view.setBigUint64(at + 16, token)
  }

  /**
   * @param {Owner} owner
   * @param {string} key
   * @param {bigint} token
   */
  releaseAtClose(owner, key, token) {
    const at = this.#begin(Op.RELEASE_AT_CLOSE, owner, key, 0)
    this.#view.setBigUint64(at + 16, token)
  }

  /** @param {Owner} owner */
  ping(owner) {
    const at = this.#begin(Op.PING, owner, '', 0)
    this.#view.setBigUint64(at + 16, 0n)
  }

  nodes() {
    const at = this.#begin(Op.NODES, NO_OWNER, '', 0)
    this.#view.setBigUint64(at + 16, 0n)
  }

  /** Returns the collected bytes. They are never written to again, so a socket may keep them. */
  take() {
    const bytes = this.#buffer.subarray(this.#start, this.#end)
    this.#start = this.#end
    return bytes
  }

  /**
   * Writes all of a frame but its bytes 16 to 23, and returns where it begins.
   * @param {number} op
   * @param {Owner} owner
   * @param {string} key
   * @param {number} ms the wait of an acquire, or the lease of an extension
   */
  #begin(op, owner, key, ms) {
    if (this.#end + MAX_FRAME_BYTES > this.#buffer.length) {
      const fresh = Buffer.allocUnsafe(Math.max(32 << 10, 2 * (this.#end - this.#start)))
      this.#end = this.#buffer.copy(fresh, 0, this.#start, this.#end)
      this.#start = 0
      this.#buffer = fresh
      this.#view = viewOf(fresh)
    }
    const buffer = this.#buffer
    const at = this.#end
    const keyBytes = writeText(buffer, key, at + HEADER_BYTES)
    buffer.writeInt32BE(op << 24 | keyBytes << 16, at)
    buffer.writeUInt32BE(ms, at + 4)
    buffer.writeInt32BE(owner.high, at + 8)
    buffer.writeInt32BE(owner.low, at + 12)
    this.#end = at + HEADER_BYTES + keyBytes
    return at
  }
}

/** Reply holds the last frame that it has decoded. */
class Reply {
  op = 0
  code = 0
  ms = 0
  high = 0
  low = 0
  token = 0n
  text = ''
  /** @type {Buffer} The bytes that the view shows. Many frames come in the same ones. */
  #bytes = Buffer.alloc(0)
  #view = viewOf(this.#bytes)

  /**
   * Returns the length of the frame that begins at start, or 0 if it is not whole. It throws if it is malformed.
   * @param {Buffer} bytes
   * @param {number} start
   * @param {number} end
   */
  decode(bytes, start, end) {
    if (end - start < HEADER_BYTES) return 0
    const op = bytes[start]
    const textBytes = bytes[start + 1]
    const code = bytes.readUInt16BE(start + 2)
    if (!isWellFormed(op, textBytes, code)) {
      throw new Error(`the server sent a malformed reply: ${bytes.toString('hex', start, start + 4)}`)
    }
    const length = HEADER_BYTES + textBytes
    if (end - start < length) return 0
    this.op = op
    this.code = code
    this.ms = bytes.readUInt32BE(start + 4)
    this.high = bytes.readInt32BE(start + 8)
    this.low = bytes.readInt32BE(start + 12)
    if (bytes !== this.#bytes) {
      this.#bytes = bytes
      this.#view = viewOf(bytes)
    }
    this.token = this.#view.getBigUint64(start + 16)
    this.text = textBytes === 0 ? '' : bytes.toString('utf8', start + HEADER_BYTES, start + length)
    return length
  }

  /** The name of the code of a B or E. */
  get codeName() {
    return (this.op === Op.BUSY ? BUSY_NAMES : ERROR_NAMES)[this.code] || `code ${this.code}`
  }

  /** The code of a B or E with its reason, for people. */
  get reason() {
    const name = this.codeName
    if (name === 'recovering') return `${name}: ${RECOVERING}`
    return escapeText(this.text.startsWith(name) ? this.text : [name, this.text].filter(Boolean).join(': '))
  }
}

/**
 * @param {number} op
 * @param {number} textBytes
 * @param {number} code
 */
function isWellFormed(op, textBytes, code) {
  switch (op) {
    case Op.GRANTED: case Op.RELEASED: case Op.TIMEOUT: case Op.NOT_HELD: case Op.PONG: case Op.NOTED:
      return textBytes === 0 && code === 0
    case Op.BUSY:
      return textBytes === 0
    case Op.MOVED:
      return code === 0
  }
  return op === Op.ERROR || op === Op.NODE
}

exports.MAX_WAIT_MS = MAX_WAIT_MS
exports.MAX_LEASE_MS = MAX_LEASE_MS
exports.MAX_LEAD_AGE_MS = MAX_LEAD_AGE_MS
exports.WITHDRAWAL_TOKEN = WITHDRAWAL_TOKEN
exports.RECALL_TOKEN = RECALL_TOKEN
exports.FEATURES_OWNER = FEATURES_OWNER
exports.NO_OWNER = NO_OWNER
exports.Op = Op
exports.Encoder = Encoder
exports.Reply = Reply
