// Host names, authorities and PEM files, against the cases that all clients share.
import assert from 'node:assert/strict'
import { once } from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'
import tls from 'node:tls'
import { Misconfigured } from 'ticketing-locks'
import { Connection } from '../lib/connection.cjs'
import { AuthError } from '../lib/core/handshake.cjs'
import { readConfig } from '../lib/settings/config.cjs'
import { readJson, scratch } from './rig.js'

const cases = readJson('auth/testdata/certificates.json')
const { blocks } = cases

function save(row, field) {
  if (row[field] === undefined) return ''
  const text = row[field].replace(/\{(\w+)\}/g, (_, name) => blocks[name] ?? row.repeated.repeat(row.times))
  const file = path.join(scratch, field)
  fs.writeFileSync(file, row.encoding === 'utf-16be' ? Buffer.from(text, 'utf16le').swap16() : text, {
    encoding: row.encoding === 'utf-16be' ? null : row.encoding
  })
  return file
}

/** The server says a line that is no greeting. A client that repeats it has completed TLS. */
async function startServer(row) {
  const server = tls.createServer({
    key: blocks.server_key,
    cert: row.server.map(name => blocks[name]).join(''),
    ciphers: 'DEFAULT@SECLEVEL=0', // The server must show weak certificates, too.
    SNICallback: (name, done) => done(name.endsWith('.') ? new Error('a server refuses a final dot') : null),
    ...row.client_cert && { requestCert: true, ca: blocks.root }
  }, socket => socket.on('error', () => {}).end('trusted\n'))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return server
}

async function connect(row) {
  let config
  try {
    config = readConfig({
      TICKETING_TLS_CA: save(row, 'ca'),
      TICKETING_TLS_CLIENT_CERT: save(row, 'client_cert'),
      TICKETING_TLS_CLIENT_KEY: save(row, 'client_key')
    })
  } catch (error) {
    return { result: error instanceof Misconfigured ? 'unusable' : 'failed', message: error.message }
  }
  const server = await startServer(row)
  const { port } = server.address()
  const target = { host: row.host, ip: '127.0.0.1', port, secret: Buffer.alloc(0), name: config.name }
  const error = await new Connection({ ...target, tls: config.tls() }).welcome.catch(error => error)
  server.close()
  if (error.message.includes('says "trusted')) return { result: 'connects', message: '' }
  return { result: error instanceof AuthError ? 'distrusted' : 'failed', message: error.message }
}

function isAllowed(row, result, message) {
  if (result === row.result && message.includes(row.says ?? '')) return true
  if (result === 'connects') return row.result === 'unusable' && row.accepted_by?.includes('javascript')
  return result !== 'failed' && row.refused_by?.javascript && message.includes(row.refused_by.javascript)
}

for (const section of ['host_names', 'authorities', 'ca_files', 'client_files']) {
  test(`${section} are judged as every client judges them`, async () => {
    const wrong = []
    for (const row of cases[section]) {
      const { result, message } = await connect({ ...cases.defaults, ...row })
      if (!isAllowed(row, result, message)) wrong.push(`${row.name}: ${result} ${message}`)
    }
    assert.deepEqual(wrong, [])
  })
}
