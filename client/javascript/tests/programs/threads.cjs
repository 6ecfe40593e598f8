// Each worker counts under a lock. It ends with the lock held, which its exit must release.
const assert = require('node:assert/strict')
const { setTimeout: sleep } = require('node:timers/promises')
const { Worker, isMainThread, workerData } = require('node:worker_threads')
const { Locks } = require('ticketing-locks')

async function count(counter) {
  const locks = new Locks()
  const key = `threads-${process.pid}`
  for (let round = 0; round < 10; round++) {
    await locks.request(key, { wait: 60 }, async () => {
      const before = Atomics.load(counter, 0)
      await sleep(1)
      Atomics.store(counter, 0, before + 1)
    })
  }
  await locks.acquire(key, { wait: 60, lease: 250 })
}

if (isMainThread) {
  const counter = new Int32Array(new SharedArrayBuffer(4))
  for (let index = 0; index < 2; index++) new Worker(__filename, { workerData: counter })
  process.on('exit', () => assert.equal(counter[0], 20))
} else {
  count(workerData)
}
