const assert = require('node:assert/strict')
const required = require('ticketing-locks')

process.exitCode = 1
import('ticketing-locks').then(async imported => {
  assert.deepEqual({ ...imported }, { ...required })
  const locks = new required.Locks(process.argv[2])
  await locks.request(`require-${process.pid}`, lock => assert.rejects(locks.acquire(lock.key, { wait: 0 }), imported.Timeout))
  process.exitCode = 0
})
