// Turns the environment into the client's configuration.
'use strict'

const { hostname } = require('../builtins.cjs').os
const { basename } = require('../builtins.cjs').path
const { tls } = require('../builtins.cjs')
const { Misconfigured, messageOf } = require('../errors.cjs')
const { MAX_SECRET_FILE_BYTES, cleanPath, follow, readFile } = require('./files.cjs')
const { readAuthorities, readChain, readKey } = require('./pem.cjs')
const { escapeText } = require('./quoting.cjs')
const { secretsOfFile, secretsOfVariable } = require('./secrets.cjs')
const { DEFAULT_PORT, cleanValue, parseAddresses, parseBoolean, trim } = require('./values.cjs')
const { checkVariableNames, trimNames } = require('./variables.cjs')

/** @typedef {import('../transport.cjs').Environment} Environment */
/**
 * @typedef {object} Config
 * @property {string[]} addresses distinct, each as host:port
 * @property {boolean} hasDefaultAddress
 * @property {Buffer} name as operators see this client
 * @property {() => Buffer} secret reads its file again
 * @property {() => import('node:tls').ConnectionOptions | undefined} tls reads its files again; undefined: plaintext
 * @property {string[]} unknownVariables
 */

const MAX_NAME_BYTES = 64

/**
 * @param {Environment} variables
 * @returns {Config}
 */
function readConfig(variables) {
  const environment = trimNames(variables)
  try {
    const given = cleanValue(environment.TICKETING_ADDRS)
    const list = given || `127.0.0.1:${DEFAULT_PORT}`
    return {
      unknownVariables: checkVariableNames(environment).map(escapeText),
      addresses: [...new Set(naming('TICKETING_ADDRS', () => parseAddresses(list)))],
      hasDefaultAddress: !given,
      name: readName(environment),
      secret: readSecret(environment),
      tls: readTls(environment)
    }
  } catch (error) {
    throw new Misconfigured(messageOf(error), { cause: error })
  }
}

/**
 * Calls read, and puts the name of a variable before its error.
 * @template T
 * @param {string} variable
 * @param {() => T} read
 */
function naming(variable, read) {
  try {
    return read()
  } catch (error) {
    throw new Error(`${variable}: ${messageOf(error)}`, { cause: error })
  }
}

/** @param {Environment} environment */
function readName({ TICKETING_NAME = '' }) {
  const name = trim(TICKETING_NAME)
  if (Buffer.byteLength(name) > MAX_NAME_BYTES || /\p{Cc}/u.test(name)) {
    throw new Error(`TICKETING_NAME: use at most ${MAX_NAME_BYTES} bytes of UTF-8 without control characters`)
  }
  if (name) return Buffer.from(name)
  const pid = `[${process.pid}]`
  const place = `${basename(process.argv[1] ?? 'node')}@${hostname()}`.replace(/[^ -~]/g, '?')
  return Buffer.from(place.slice(0, MAX_NAME_BYTES - pid.length) + pid)
}

/** @param {Environment} environment */
function readSecret({ TICKETING_TOKEN = '', TICKETING_TOKEN_FILE = '' }) {
  const file = cleanPath(TICKETING_TOKEN_FILE)
  const inVariable = trim(TICKETING_TOKEN) !== ''
  if (file && inVariable) throw new Error('TICKETING_TOKEN and TICKETING_TOKEN_FILE: both are set; unset one of them')
  if (file) {
    const load = (/** @type {string[]} */ [path]) => secretsOfFile(readFile(path, MAX_SECRET_FILE_BYTES))[0]
    return naming('TICKETING_TOKEN_FILE', () => follow([file], load))
  }
  if (TICKETING_TOKEN_FILE && !inVariable) throw new Error('TICKETING_TOKEN_FILE: it is blank; fill it in, or unset it')
  const [secret = Buffer.alloc(0)] = naming('TICKETING_TOKEN', () => secretsOfVariable(TICKETING_TOKEN))
  return () => secret
}

/**
 * @param {Environment} environment
 * @returns {Config['tls']}
 */
function readTls(environment) {
  const insecureText = cleanValue(environment.TICKETING_TLS_INSECURE) || 'no'
  const insecure = naming('TICKETING_TLS_INSECURE', () => parseBoolean(insecureText))
  const files = ['CA', 'CLIENT_CERT', 'CLIENT_KEY'].map(name => cleanPath(environment[`TICKETING_TLS_${name}`]))
  if (!insecure && !files.some(Boolean)) return () => undefined
  return follow(files, ([caFile, certFile, keyFile]) => {
    const pair = 'TICKETING_TLS_CLIENT_CERT and TICKETING_TLS_CLIENT_KEY'
    if (!certFile !== !keyFile) throw new Error(`${pair}: give both or neither`)
    const authorities = caFile ? naming('TICKETING_TLS_CA', () => readAuthorities(caFile)) : undefined
    const options = {
      ca: authorities?.map(String),
      ...certFile && readPair(certFile, keyFile),
      minVersion: /** @type {const} */ ('TLSv1.2'),
      allowPartialTrustChain: true // An intermediate CA, or the server's own certificate, may be all that is trusted.
    }
    return { secureContext: naming(pair, () => tls.createSecureContext(options)), rejectUnauthorized: !insecure }
  })
}

/**
 * @param {string} certFile
 * @param {string} keyFile
 */
function readPair(certFile, keyFile) {
  const chain = naming('TICKETING_TLS_CLIENT_CERT', () => readChain(certFile))
  const key = naming('TICKETING_TLS_CLIENT_KEY', () => readKey(keyFile, chain[0]))
  return { cert: chain.join('\n'), key: key.export({ type: 'pkcs8', format: 'pem' }) }
}

module.exports = { readConfig }
