// The arguments of `once`, and the round that they select: "Arguments" and "The round key" in
// docs/internals/protocol-once.md.
'use strict'

const { util } = require('./builtins.cjs')
const { Invalid } = require('./errors.cjs')
const { MAX_LIMIT_SECONDS, checkKey, checkOptions } = require('./request.cjs')

/** @typedef {import('../index.cjs').OnceOptions} OnceOptions */

const MAX_NAME_BYTES = 107
const START_OF_YEAR_10000_MS = 253_402_300_800_000
/** A timer can fire slightly early, and would then name the previous round. */
const MAX_ALLOWANCE_MS = 1000
/** A mark is so much longer than its round, which covers clocks that differ. */
const MARK_AFTER_ROUND_SECONDS = 300
/** 24 days. That also fits into the 31 bits of milliseconds that a timer of the stand-in has. */
const MAX_MARK_SECONDS = 24 * 86_400
/** What date libraries give for a month. Twelve of them are their year. */
const AVERAGE_MONTH_SECONDS = 2_629_746

/** What other libraries call each option. */
const OTHER_WORDS = {
  round: /round|every|period|interval/i,
  releaseOnFailure: /release|fail/i,
  window: /window|lease|ttl/i,
  noOverlap: /overlap|concurren/i,
  scheduled: /schedul|date/i,
  signal: /signal|abort|cancel/i
}

/** Round is one interval of a job. Its start is in milliseconds since 1970. */
class Round {
  /**
   * Throws unless the name and all options are allowed.
   * @param {string} name
   * @param {OnceOptions} options
   * @param {number} wallTime
   */
  constructor(name, options, wallTime) {
    checkKey(name, MAX_NAME_BYTES)
    checkOnceOptions(options)
    const lengthMs = options.round * 1000
    const time = options.scheduled?.getTime() ?? wallTime + Math.min(MAX_ALLOWANCE_MS, lengthMs / 10)
    this.start = time - time % lengthMs
    this.markSeconds = Math.min(options.round + MARK_AFTER_ROUND_SECONDS, MAX_MARK_SECONDS)
    this.key = `${name}@${new Date(this.start).toISOString().replace('.000Z', 'Z')}`
  }
}

/** @param {OnceOptions} options */
function checkOnceOptions(options) {
  checkOptions(options ?? {}, OTHER_WORDS, '{ round: 60 }')
  if (options?.round === undefined) {
    throw new TypeError('once needs the option round: the seconds whose calls count as the same run, such as 60')
  }
  const { round, window, scheduled } = options
  checkType('round', round, 'number')
  checkType('window', window, 'number')
  checkType('noOverlap', options.noOverlap, 'boolean')
  checkType('releaseOnFailure', options.releaseOnFailure, 'boolean')
  if (!(Number.isInteger(round) && round >= 1 && round <= MAX_LIMIT_SECONDS)) {
    throw new Invalid(`a round of ${round}: want whole seconds, from 1 to ${MAX_LIMIT_SECONDS} (366 days)`)
  }
  if (round % AVERAGE_MONTH_SECONDS === 0) {
    throw new Invalid(`a round of ${round}: months and years differ in length, so some runs would be skipped: ` +
      'use a round of one day or less')
  }
  if (window !== undefined && !(window >= 1 && window <= 250)) {
    throw new Invalid(`a window of ${window}: want 1 to 250 seconds`)
  }
  if (scheduled === undefined) return
  if (!util.types.isDate(scheduled)) {
    throw new TypeError(`the option scheduled is a Date, not of type ${typeof scheduled}`)
  }
  if (!(scheduled.getTime() >= 0 && scheduled.getTime() < START_OF_YEAR_10000_MS)) {
    throw new Invalid(`a scheduled time of ${scheduled.toUTCString()}: want one in the years 1970 to 9999`)
  }
}

/**
 * @param {string} option
 * @param {unknown} value
 * @param {'number' | 'boolean'} type
 */
function checkType(option, value, type) {
  if (value === undefined || typeof value === type) return
  throw new TypeError(`the option ${option} is a ${type}, not of type ${typeof value}`)
}

exports.Round = Round
