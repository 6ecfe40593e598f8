// The state machine of the client, on a time that the test moves.
import assert from 'node:assert/strict'
import { randomInt } from 'node:crypto'
import { test } from 'node:test'
import { Busy, Timeout, Unknown } from 'ticketing-locks'
import { Broker } from '../lib/core/broker.cjs'
import { AuthError } from '../lib/core/handshake.cjs'
import { Lead } from '../lib/core/lead.cjs'
import { OwnerTable } from '../lib/core/table.cjs'
import { RECALL_TOKEN } from '../lib/core/wire.cjs'
import { readConfig } from '../lib/settings/config.cjs'

const TERMS = {
  key: 'k', waitMs: 60_000, leaseMs: 30_000, shortestLeaseMs: 30_000, isLead: false, ageMs: 0
}

/** World plays the sockets and the timer of a broker with the nodes a:1 and b:1, of which the first leads. */
class World {
  now = 0
  broker = new Broker(['a:1', 'b:1'], { int32: () => randomInt(2 ** 31), fraction: Math.random }, 0)

  constructor() {
    this.pass(0)
    const [a, b] = this.broker.output.dials.splice(0)
    this.a = this.connect(a, true)
    this.b = this.connect(b, false)
  }

  connect(peer, serves) {
    const session = this.broker.routing.connected(peer, { serves, maxInFlight: 100, domain: 'd', leader: '' }, false, this.now)
    this.read(session)
    return session
  }

  pass(ms) {
    for (const end = this.now + ms; ; this.now = Math.min(end, Math.max(this.now + 1, this.broker.sweepAt))) {
      if (this.now >= this.broker.sweepAt) this.broker.sweep(this.now, 0)
      for (const result of this.broker.output.results.splice(0)) result.deliver(this.now)
      this.broker.dispatch(this.now)
      if (this.now === end) return
    }
  }

  ask(key, terms) {
    const caller = {}
    const whole = { ...TERMS, key, ...terms }
    caller.call = this.broker.acquires.start(whole, this.now, result => { caller.result = result })
    return caller
  }

  /** Starts a lead, and returns what its listener has heard. */
  lead(terms) {
    const heard = {}
    heard.lead = new Lead(this.broker, { ...TERMS, isLead: true, ...terms }, {
      refused: error => { heard.refusal = error },
      granted: (token, deadline) => Object.assign(heard, { token, deadline }),
      extended: deadline => {
        heard.deadline = deadline
        return !heard.hasSeenEnd
      },
      ended: outcome => { heard.outcome = outcome }
    }, this.now)
    return heard
  }

  /** Returns the only request that the cluster leader has got. */
  expect(op) {
    const requests = this.read(this.a)
    assert.deepEqual(requests.map(request => request.op), [op])
    return requests[0]
  }

  /** Lets time pass while the nodes answer pings, and get no other request. */
  idle(ms) {
    for (const end = this.now + ms; this.now < end; this.pass(Math.min(1000, end - this.now))) {
      assert.deepEqual([...this.read(this.a), ...this.read(this.b)], [])
    }
  }

  /** Answers pings, and returns the other requests that a session has written. */
  read(session) {
    this.pass(0)
    const requests = []
    for (let bytes = session.out.take(); bytes.length > 0; bytes = bytes.subarray(24 + bytes[1])) {
      const request = {
        op: String.fromCharCode(bytes[0]), wait: bytes.readUInt32BE(4), owner: bytes.readBigUInt64BE(8),
        lease: bytes.readUInt32BE(16), age: bytes.readUInt32BE(20), token: bytes.readBigUInt64BE(16)
      }
      if (request.op === 'P') this.reply(session, 'P', { owner: request.owner, token: 0n })
      else requests.push(request)
    }
    return session.out.isEmpty ? requests : [...requests, ...this.read(session)]
  }

  reply(session, op, fields) {
    this.receive(session, op, fields)
    this.pass(0)
  }

  /** Delivers a reply in two pieces. */
  receive(session, op, { owner = 0n, token = 0n, code = 0, ms = 0, text = '' }) {
    const bytes = Buffer.concat([Buffer.from([op.charCodeAt(0), text.length, 0, code]), Buffer.alloc(20), Buffer.from(text)])
    bytes.writeUInt32BE(ms, 4)
    bytes.writeBigUInt64BE(owner, 8)
    bytes.writeBigUInt64BE(token, 16)
    for (const piece of [bytes.subarray(0, 10), bytes.subarray(10)]) this.broker.receive(session, piece, piece.length, this.now)
  }

  electB() { this.reply(this.b, 'M', { text: 'b:1', token: 2n }) }
}

test('a deadline counts from before the request', () => {
  const world = new World()
  const caller = world.ask('k')
  const [{ owner }] = world.read(world.a)
  world.pass(3000)
  world.reply(world.a, 'A', { owner, token: 7n, ms: 2000 })
  assert.equal(caller.result.deadline, 2000 + 30_000 - (50 + 300 + 2))
})

test('clones of one snapshot have their own owners', () => {
  const owners = [0, 1, 2 ** 32].map(nanos => {
    const world = new World()
    world.broker.random.int32 = () => 7
    world.pass(nanos / 1e6)
    world.ask('k')
    return world.read(world.a)[0].owner
  })
  assert.equal(new Set(owners).size, 3)
})

test('lost waiters are recalled, and ask again in order with their ages', () => {
  const world = new World()
  const first = [0, 1, 2].map(() => {
    world.ask('k')
    world.pass(100)
    return world.read(world.a)[0]
  })
  world.broker.endSession(world.a, new Error('reset'), world.now)
  assert.equal(world.broker.output.closes[0].discard, true)
  world.electB()
  const recalls = world.read(world.b)
  assert.deepEqual(new Map(recalls.map(({ owner, token }) => [owner, token])), new Map(first.map(({ owner }) => [owner, RECALL_TOKEN])))
  for (const { owner } of first.toReversed()) {
    assert.deepEqual(world.read(world.b), [])
    world.reply(world.b, 'N', { owner, token: RECALL_TOKEN })
  }
  const again = world.read(world.b)
  assert.deepEqual(again.map(request => request.age), [300, 200, 100])
  assert(!again.some(request => first.some(old => old.owner === request.owner)))
})

test('at the end of the wait an unanswered recall means Unknown, and an answered one Busy', () => {
  for (const [answered, Kind] of [[false, Unknown], [true, Busy]]) {
    const world = new World()
    const caller = world.ask('k', { waitMs: 20 })
    world.reply(world.a, 'E', { owner: world.read(world.a)[0].owner, code: 8 })
    if (answered) world.reply(world.a, 'N', world.read(world.a)[0])
    world.pass(20)
    assert(caller.result instanceof Kind, caller.result)
  }
})

test('N to a repeated release means released if the first answer is lost afterwards', () => {
  const stories = {
    'the first connection ends': (world, frame) => {
      world.reply(world.b, 'N', frame)
      world.broker.endSession(world.a, new Error('reset'), world.now)
      world.pass(0)
    },
    'the first is never answered': (world, frame) => {
      world.reply(world.b, 'N', frame)
      world.pass(5000)
    }
  }
  for (const [story, play] of Object.entries(stories)) {
    const world = new World()
    const caller = world.ask('k')
    const frame = { owner: world.read(world.a)[0].owner, token: 7n }
    world.reply(world.a, 'A', frame)
    const outcomes = []
    world.broker.releases.start(caller.result, world.now, outcome => outcomes.push(outcome))
    assert.equal(world.read(world.a).length, 1)
    world.reply(world.a, 'M', { text: 'b:1', token: 2n })
    world.electB()
    assert.equal(world.read(world.b).length, 1)
    play(world, frame)
    assert.deepEqual(outcomes, ['released'], story)
  }
})

test('no attempt of a release follows N, because its lost answer would seem to explain the N', () => {
  const world = new World()
  const caller = world.ask('k')
  const frame = { owner: world.read(world.a)[0].owner, token: 7n }
  world.reply(world.a, 'A', frame)
  const outcomes = []
  world.broker.releases.start(caller.result, world.now, outcome => outcomes.push(outcome))
  world.read(world.a)
  world.reply(world.a, 'M', { text: 'b:1', token: 2n })
  world.electB()
  assert.equal(world.read(world.b).length, 1)
  // All three arrive before the next write, so a third attempt is already queued when the N comes.
  world.receive(world.b, 'M', { text: 'a:1', token: 3n })
  world.receive(world.a, 'M', { text: 'a:1', token: 3n })
  world.reply(world.a, 'N', frame)
  assert.deepEqual(world.read(world.a), [])
  for (const session of [world.a, world.b]) world.reply(session, 'M', { text: 'b:1', token: 4n })
  assert.deepEqual(world.read(world.b), [])
  world.reply(world.b, 'B', { owner: frame.owner, code: 2 })
  assert.deepEqual(outcomes, ['not-held'])
})

test('a pause of the program is not taken for the death of a server', () => {
  const world = new World()
  world.now += 16_000
  world.broker.sweep(world.now, 11_000)
  world.pass(500)
  world.read(world.a)
  world.pass(1000)
  assert.deepEqual(world.broker.routing.sessions, [world.a]) // The other one has not answered its ping.
})

test('the table of owners agrees with a Map, also when owners collide and wrap around', () => {
  const table = new OwnerTable()
  const model = new Map()
  for (let step = 0, seed = 1; step < 20_000; step++) {
    seed = seed * 48_271 % (2 ** 31 - 1)
    const low = (seed % 20 - 10) + ((seed >> 8) % 16 - 8) * 2 ** 28 | 0
    const entry = model.get(low) ?? { low }
    assert.equal(table.get(low), model.get(low))
    table.delete({ low })
    if (model.delete(low)) table.delete(entry)
    else table.add(model.set(low, entry).get(low))
    assert.equal(table.size, model.size)
  }
  assert.deepEqual(new Set(table.values()), new Set(model.values()))
})

test('a leader with an ambiguous address is sought among the addresses of the client', () => {
  const world = new World()
  world.pass(1000)
  world.reply(world.a, 'M', { text: '127.0.0.010:1', token: 2n })
  assert.equal(world.a.serves, false)
  world.pass(2000)
  assert.deepEqual(world.broker.output.dials.map(peer => peer.address).sort(), ['a:1', 'b:1'])
})

test('a new cluster leader is logged', () => {
  const world = new World()
  world.electB()
  assert.equal(world.broker.output.notes.at(-1).message, 'the cluster leader is b:1')
})

test('a standby gives up only if every node refuses it', () => {
  for (const [second, givesUp] of [[new Error('it is down'), false], [new AuthError('expired'), true]]) {
    const world = new World()
    world.broker.routing.failed(world.a.peer, new AuthError('expired'), world.now)
    world.broker.routing.failed(world.b.peer, second, world.now)
    const heard = world.lead({ waitMs: Infinity })
    world.pass(700_000)
    assert.equal(heard.refusal !== undefined, givesUp)
  }
})

test('a standby asks again after 10 minutes, and tells its whole age', () => {
  const world = new World()
  world.lead({ waitMs: Infinity })
  for (let age = 0; age <= 4_200_000; age += 600_000) {
    const request = world.expect('D')
    assert.deepEqual([request.wait, request.lease, request.age], [600_000, 30_000, age])
    world.idle(600_000)
    world.reply(world.a, 'T', { owner: request.owner })
  }
})

test('a standby that is refused early asks once in 100 ms, until its wait ends', () => {
  const world = new World()
  const heard = world.lead({ waitMs: 250 })
  for (const [op, code] of [['B', 8], ['T', 0], ['T', 0]]) {
    world.reply(world.a, op, { owner: world.expect('D').owner, code })
    assert.equal(heard.refusal, undefined)
    world.pass(99)
    assert.deepEqual(world.read(world.a), [])
    world.pass(1)
  }
  assert(heard.refusal instanceof Timeout, heard.refusal)
})

test('a mark without an answer fails after 5 s, or when the client has closed, and leaves nothing behind', () => {
  for (const end of [world => world.idle(1), world => world.broker.acquires.giveUpAll()]) {
    const world = new World()
    const { lead } = world.lead({ waitMs: 0 })
    world.reply(world.a, 'A', { owner: world.expect('D').owner, token: 7n })
    const errors = []
    lead.forget(world.now)
    lead.mark(360_000, world.now, error => errors.push(error.name))
    assert.equal(world.expect('X').wait, 360_000)
    world.idle(4999)
    assert.deepEqual([errors, world.broker.isSettled], [[], false])
    end(world)
    world.idle(1)
    assert.deepEqual([errors, world.broker.isSettled], [['Busy'], true])
    assert.deepEqual([world.broker.leads.size, world.broker.releases.holdsAny(world.now)], [0, false])
  }
})

test('a standby leads only after it has extended a short lease, even if its wait has ended', () => {
  for (const [answer, leads] of [['A', true], ['T', false], ['', false]]) {
    const world = new World()
    const heard = world.lead({ waitMs: 1000 })
    const { owner } = world.expect('D')
    world.pass(1000)
    world.reply(world.a, 'A', { owner, token: 7n, ms: 1000 })
    const extension = world.expect('X')
    assert.deepEqual([extension.wait, extension.token, heard.token], [30_000, owner, undefined])
    world.pass(answer ? 500 : 3000)
    if (answer) world.reply(world.a, answer, { owner: extension.owner, token: 7n })
    world.pass(0)
    if (leads) assert.deepEqual([heard.token, heard.deadline], [7n, 1000 + 30_000 - 350])
    else assert.deepEqual([heard.refusal.name, world.expect('R').owner], ['Busy', owner])
  }
})

test('an extension needs no room in flight, and is repeated without a recall', () => {
  const world = new World()
  const heard = world.lead()
  world.reply(world.a, 'A', { owner: world.expect('D').owner, token: 7n })
  for (let waiter = 0; waiter < 101; waiter++) world.ask('k')
  assert.equal(world.read(world.a).length, 100)
  world.idle(9650)
  world.reply(world.a, 'E', { owner: world.expect('X').owner, code: 8 })
  world.pass(100)
  world.expect('X')
  world.idle(10_000) // This one is never answered.
  world.pass(200)
  world.reply(world.a, 'A', { owner: world.expect('X').owner, token: 7n })
  assert(heard.deadline > 49_000, heard.deadline)
  assert(world.broker.releases.holdsAny(49_000))
  assert.equal(world.a.inFlight, 100)
})

test('an extension that is granted after the deadline does not revive the lead', () => {
  const world = new World()
  const heard = world.lead({ leaseMs: 3000, shortestLeaseMs: 3000 })
  const { owner } = world.expect('D')
  world.reply(world.a, 'A', { owner, token: 7n })
  world.pass(1000)
  const extension = world.expect('X')
  world.now += 2000
  world.reply(world.a, 'A', { owner: extension.owner, token: 7n })
  world.idle(5000)
  assert.deepEqual([heard.outcome, heard.deadline], ['not-held', 2920])
  heard.lead.end(world.now)
  assert.equal(world.expect('R').owner, owner)
})

test('a lead that its holder has seen end is extended no further', () => {
  const world = new World()
  const heard = world.lead()
  world.reply(world.a, 'A', { owner: world.expect('D').owner, token: 7n })
  world.idle(9650)
  heard.hasSeenEnd = true
  world.reply(world.a, 'A', { owner: world.expect('X').owner, token: 7n })
  world.idle(60_000)
  assert.equal(heard.outcome, 'not-held')
})

test('a learned address whose dial fails slowly is logged only for debugging, and leaves the program time to exit', () => {
  const world = new World()
  const { routing, output } = world.broker
  routing.learn(world.a, 3, 'c:1', 1n, world.now)
  world.pass(5000)
  routing.failed(output.dials.pop(), new Error('the name cannot be looked up'), world.now)
  world.pass(9000)
  assert.deepEqual(output.dials, [])
  assert.deepEqual(output.notes.filter(note => note.level !== 'debug' && note.message.includes('c:1')), [])
})

test('silent learned addresses are dialled again together, so that their dials leave a gap for the exit', () => {
  const world = new World()
  const { routing, output } = world.broker
  routing.learn(world.a, 3, 'c:1', 1n, world.now)
  routing.learn(world.a, 4, 'd:1', 1n, world.now)
  world.pass(500)
  const [c, d] = output.dials.splice(-2)
  routing.failed(c, new Error('no answer'), world.now)
  world.pass(200)
  routing.failed(d, new Error('no answer'), world.now)
  assert.equal(c.dialAt, d.dialAt)
})

test('a search behind a balancer is logged once, and needs the address of the leader only until a node serves', () => {
  const { routing, output } = new Broker(['balancer:1'], { int32: () => 1, fraction: () => 0 }, 0)
  const welcome = { serves: false, maxInFlight: 100, domain: 'd', leader: 'leader:1' }
  const peers = new Map()
  for (let now = 0; output.closes.length < 10; now += 100) {
    assert(now < 20_000, 'the client stays at a follower')
    routing.sweep(now, true)
    for (const peer of output.dials.splice(0)) {
      peers.set(peer.address, peer)
      if (peer.isHinted) routing.failed(peer, new Error('no answer'), now)
      else routing.connected(peer, welcome, false, now)
    }
  }
  assert.deepEqual(output.notes.filter(note => note.level !== 'debug').map(note => note.message), [
    'connected to balancer:1',
    'cannot connect to leader:1: no answer',
    'the connection to balancer:1 has ended: leader:1 is said to lead, and no node serves'
  ])
  assert(!routing.canDoWithout(peers.get('leader:1')))
  routing.connected(peers.get('balancer:1'), { ...welcome, serves: true, leader: '' }, false, 20_000)
  assert(routing.canDoWithout(peers.get('leader:1')))
})

test('a default address that cannot be reached is named as the default', () => {
  for (const [TICKETING_ADDRS, error, isNamed] of [
    ['', new Error('refused'), true], ['', new AuthError('no'), false], ['127.0.0.1', new Error('refused'), false]
  ]) {
    const { addresses, hasDefaultAddress: isDefault } = readConfig({ TICKETING_ADDRS })
    const { routing, output } = new Broker(addresses, { int32: () => 1, fraction: () => 0 }, 0, { isDefault })
    routing.sweep(0, true)
    routing.failed(output.dials[0], error, 0)
    assert.equal(routing.obstacles().endsWith('; that is the default, because TICKETING_ADDRS is not set'), isNamed)
  }
})

test('a server that recovers says how long is left', () => {
  const world = new World()
  const caller = world.ask('k', { waitMs: 1000 })
  world.reply(world.a, 'B', { owner: world.expect('A').owner, code: 7, ms: 243_000 })
  world.pass(3000)
  assert.match(caller.result.message, /recovering: .*says why \(retry after 243 s\)$/)
})

test('an outage is logged once, if a call waits through 15 s of it', () => {
  const world = new World()
  const warnings = () => world.broker.output.notes.filter(note => note.level === 'warn').map(note => note.message)
  world.ask('k', { waitMs: 10_000 })
  world.expect('A')
  for (const session of [world.a, world.b]) world.broker.endSession(session, new Error('reset'), world.now)
  world.pass(20_000)
  assert.deepEqual(warnings(), [], 'the recall of a call that has given up is no waiting call')

  world.lead({ waitMs: Infinity })
  world.pass(14_999)
  assert.deepEqual(warnings(), [])
  world.pass(5001)
  const line = 'still waiting, but no server that grants locks is reachable: connect to a:1, b:1: reset'
  assert.deepEqual(warnings(), [line])
  world.pass(700_000)
  assert.deepEqual(warnings(), [line])
})
