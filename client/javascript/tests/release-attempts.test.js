import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ReleaseAttempts } from '../lib/core/release-attempts.cjs'

test('N to the first attempt means not held, even if a later one was answered E', () => {
  const [first, second] = [{}, {}]
  const attempts = new ReleaseAttempts()
  for (const session of [first, second]) attempts.add(session)
  attempts.refused(second, false)
  attempts.notHeld(first, true)
  assert.equal(attempts.conclude(false), 'not-held')
})
