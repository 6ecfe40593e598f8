// Runs actions when the thread exits, after the program's own listeners: those may still work under a lock.
'use strict'

/** @type {Set<() => void>} */
const actions = new Set()
let isListening = false

function runActions() {
  for (const action of actions) action()
}

/**
 * @param {string | symbol} event
 * @param {unknown} listener
 */
function stayLast(event, listener) {
  // The name matches in every copy of this package, so that two copies do not overtake each other without end.
  if (event !== 'exit' || /** @type {() => void} */ (listener).name === runActions.name) return
  Promise.resolve().then(() => process.off('exit', runActions).on('exit', runActions))
}

/**
 * Returns a function that takes the action back.
 * @param {() => void} action must not wait for anything
 */
function atExit(action) {
  if (!isListening) process.on('exit', runActions).on('newListener', stayLast)
  isListening = true
  actions.add(action)
  return () => void actions.delete(action)
}

module.exports = { atExit }
