// Runs actions when the thread exits, after the program's own exit handlers. Those may still leave a lock to its lease,
// and a release at close cannot be withdrawn.
'use strict'

/**
 * @typedef {object} Hook One for the process, shared by all copies of this package. Its shape must never change.
 * @property {Set<() => void>} actions
 * @property {() => void} remove takes its listeners off the process
 */
/** @typedef {{ count: number, on(event: string, listener: () => void): void }} SignalExit */

const HOOK = Symbol.for('ticketing-locks.exit')
const shared = /** @type {{ [HOOK]?: Hook }} */ (process)
/** @type {NodeJS.EventEmitter} */
const emitter = process

/**
 * Returns a function that takes the action back.
 * @param {() => void} action must not wait for anything
 */
function atExit(action) {
  const hook = shared[HOOK] ??= installHook()
  hook.actions.add(action)
  return () => {
    if (!hook.actions.delete(action) || hook.actions.size > 0) return
    hook.remove()
    delete shared[HOOK]
  }
}

/** @returns {Hook} */
function installHook() {
  /** @type {Hook['actions']} */
  const actions = new Set()
  let isLast = true

  // If a listener of the program follows this one, the locks are left to their leases.
  const onExit = () => {
    if (isLast) afterSignalExit(() => actions.forEach(action => action()))
  }
  // Node emits this event before it adds the listener, so ours can only move afterwards.
  const onNewListener = (/** @type {string | symbol} */ event) => {
    if (event !== 'exit' || !isLast) return
    isLast = false
    soonOrBeforeExit(() => {
      if (actions.size > 0) emitter.off('exit', onExit).on('exit', onExit)
      isLast = true
    })
  }
  emitter.on('exit', onExit).on('newListener', onNewListener)
  return { actions, remove: () => void emitter.off('exit', onExit).off('newListener', onNewListener) }
}

/**
 * Runs an action in a microtask. The program may call process.exit before that, so process.emit is wrapped meanwhile.
 * @param {() => void} action
 */
function soonOrBeforeExit(action) {
  const { emit } = emitter
  const wasInherited = !Object.hasOwn(emitter, 'emit')
  let isPending = true
  const run = () => {
    if (!isPending) return
    isPending = false
    if (emitter.emit === wrapper && wasInherited) Reflect.deleteProperty(emitter, 'emit')
    else if (emitter.emit === wrapper) emitter.emit = emit
    action()
  }
  /** @type {typeof emit} */
  const wrapper = (event, ...args) => {
    if (event === 'exit') run()
    return emit.call(emitter, event, ...args)
  }
  emitter.emit = wrapper
  Promise.resolve().then(run)
}

/**
 * The widely used package signal-exit runs its handlers after all listeners for 'exit'. If it is active, the action
 * becomes the last of those handlers. Otherwise the action runs at once.
 * @param {() => void} action
 */
function afterSignalExit(action) {
  /** @type {SignalExit | undefined} */
  const version4 = Reflect.get(globalThis, Symbol.for('signal-exit emitter'))
  /** @type {SignalExit | undefined} */
  const version3 = Reflect.get(process, '__signal_exit_emitter__')
  let pending = 1
  const done = () => {
    if (--pending === 0) action()
  }
  if (version4?.count) {
    pending++
    version4.on('afterExit', done)
  }
  if (version3?.count) {
    pending++
    version3.on('afterexit', done)
  }
  done()
}

module.exports = { atExit }
