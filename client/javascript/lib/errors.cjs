// The errors that callers see. index.d.cts says what each means.
'use strict'

const { escapeText } = require('./settings/quoting.cjs')

// Each class states its name, because bundlers and minifiers rename classes.
class LockError extends Error {
  static name = 'LockError'
  code = 'ERR_LOCK'
  left = 0

  /**
   * @param {string} [message] may hold a key or the words of a server, so it is escaped
   * @param {ErrorOptions} [options]
   */
  constructor(message, options) {
    const text = typeof message === 'string' ? escapeText(message) : message
    super(text, options?.cause === undefined ? undefined : options)
    // Bun and some loggers do not call a getter, and a program may want to assign a name.
    Object.defineProperty(this, 'name', { value: this.name, writable: true, configurable: true })
  }

  get name() { return this.constructor.name }
}

class Timeout extends LockError {
  static name = 'Timeout'
  code = 'ERR_LOCK_TIMEOUT'
}

class Busy extends LockError {
  static name = 'Busy'
  code = 'ERR_LOCK_BUSY'
}

class Misconfigured extends Busy {
  static name = 'Misconfigured'
  code = 'ERR_LOCK_MISCONFIGURED'
}

class Unknown extends LockError {
  static name = 'Unknown'
  code = 'ERR_LOCK_UNKNOWN'
}

class Invalid extends LockError {
  static name = 'Invalid'
  code = 'ERR_LOCK_INVALID'
}

class NotHeld extends LockError {
  static name = 'NotHeld'
  code = 'ERR_LOCK_NOT_HELD'
}

class Unconfirmed extends LockError {
  static name = 'Unconfirmed'
  code = 'ERR_LOCK_UNCONFIRMED'
}

/**
 * @param {string} key
 * @param {number} left seconds of the holder's lease
 * @param {string} reason
 */
function timedOut(key, left, reason = 'somebody else holds the lock') {
  return Object.assign(new Timeout(`${key}: ${reason}`), { left })
}

/**
 * @param {string} key
 * @param {number} left seconds for which a grant may stand
 * @param {Error} [cause]
 */
function answerLost(key, left, cause) {
  const message = `${key}: perhaps granted, and the answer was lost; ask again after ${left} s`
  return Object.assign(new Unknown(message, { cause }), { left })
}

/** @param {unknown} error */
function messageOf(error) {
  return /** @type {Error} */ (error).message
}

exports.LockError = LockError
exports.Timeout = Timeout
exports.Busy = Busy
exports.Misconfigured = Misconfigured
exports.Unknown = Unknown
exports.Invalid = Invalid
exports.NotHeld = NotHeld
exports.Unconfirmed = Unconfirmed
exports.timedOut = timedOut
exports.answerLost = answerLost
exports.messageOf = messageOf
