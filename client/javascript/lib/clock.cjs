// The time, and the timers. They come from Node's modules, so the fake timers of a test framework leave them alone.
'use strict'

const { uptime } = require('node:os')
const { performance } = require('node:perf_hooks')
const { clearTimeout, setInterval, setTimeout } = require('node:timers')

/** Timers stand still while the machine is suspended, so a deadline is checked at least this often. */
const RECHECK_MS = 250
/** Smaller differences between clocks come from their resolution. */
const NOISE_MS = 20

const wall = Date.now
const bootOffset = () => process.platform === 'linux' ? uptime() * 1000 - performance.now() : 0

let lastWallOffset = wall() - performance.now()
let lastBootOffset = bootOffset()
let suspendedMs = 0

/**
 * Returns milliseconds since an arbitrary moment, including the time for which the machine was suspended.
 *
 * Node's monotonic clock stands still in a suspension, which shows as a jump of the wall clock. Linux tells the length
 * by its uptime. Elsewhere every jump forward counts, which can only end a lease early.
 */
function now() {
  const wallTime = wall()
  const steady = performance.now()
  if (Math.abs(wallTime - steady - lastWallOffset) <= NOISE_MS) return steady + suspendedMs
  // The thread may have been preempted between the two readings, so the better of two tries counts.
  const wallOffset = Math.max(wallTime - steady, wall() - performance.now())
  const boot = bootOffset()
  const jump = process.platform === 'linux' ? boot - lastBootOffset : wallOffset - lastWallOffset
  if (jump > NOISE_MS) suspendedMs += jump
  lastWallOffset = wallOffset
  lastBootOffset = boot
  return performance.now() + suspendedMs
}

/**
 * Starts a timer that does not keep the program running.
 * @param {number} delayMs
 * @param {() => void} action
 */
function after(delayMs, action) {
  return setTimeout(action, Math.max(1, Math.ceil(delayMs))).unref()
}

/** @type {NodeJS.Timeout | undefined} */
let anchor
let awaited = 0

/**
 * Changes the number of events that the program waits for. It keeps running as long as there are any.
 * @param {1 | -1} change
 */
function keepAlive(change) {
  awaited += change
  anchor ??= setInterval(() => {}, 2 ** 30)
  if (awaited > 0) anchor.ref()
  else anchor.unref()
}

module.exports = { RECHECK_MS, now, after, clearTimeout, keepAlive }
