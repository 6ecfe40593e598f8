// Finds the secrets in a variable or a file. No error shows a secret.
'use strict'

const { isUtf8 } = require('../builtins.cjs').buffer
const { trim } = require('./values.cjs')

/** Each run of the blanks of UTF-8, among bytes that are read as Latin-1. */
const BLANK_RUNS = /(?:[ \t\r\n\v\f]|\xc2\xa0|\xe2\x80\x8b|\xef\xbb\xbf)+/g
const QUOTED = /^["'\u2018\u2019\u201c\u201d].*["'\u2018\u2019\u201c\u201d]$/s

/**
 * @param {string} text
 * @returns {Buffer[]}
 */
function secretsOfVariable(text) {
  if (text === '') return []
  if (trim(text) === '') throw new Error('it is blank; fill it in, or unset it')
  refuseNul(text)
  const entries = text.split(',')
  if (trim(entries[entries.length - 1]) === '') entries.pop()
  return entries.map((entry, index) => {
    if (trim(entry) === '') throw new Error(`secret ${index + 1} is empty; remove it, or fill it in`)
    return Buffer.from(trim(entry))
  })
}

/**
 * @param {Buffer} content
 * @returns {Buffer[]}
 */
function secretsOfFile(content) {
  const encoding = isUtf8(content) ? 'utf8' : 'latin1' // Latin-1 keeps random bytes as they are.
  const text = content.toString(encoding).replaceAll('\r\n', '\n').replace(/\n$/, '')
  refuseNul(text)
  // Among random bytes a CR is one like any other.
  const trimmed = encoding === 'utf8' ? text.split(/[\r\n]/).map(trim) : text.split('\n').map(trimBytes)
  let lines = trimmed.filter(Boolean)
  if (lines.length === 0) throw new Error('0 lines that are not blank; write one secret per line')
  // A secret may begin with # if it stands alone. Words above a blank line are a template whose secret is missing.
  const standsAlone = lines.length === 1 && (!text.includes('\n') || !/[ \t]/.test(lines[0]))
  if (!standsAlone) lines = lines.filter(line => !line.startsWith('#'))
  if (lines.length === 0) throw new Error('it has only comments, which begin with #; write one secret per line')
  return lines.map(line => Buffer.from(line, encoding))
}

/**
 * Trims bytes that are no UTF-8. A pattern that is anchored at the end would take quadratic time.
 * @param {string} bytes
 */
function trimBytes(bytes) {
  return bytes.replace(BLANK_RUNS, (run, start) => start === 0 || start + run.length === bytes.length ? '' : run)
}

/**
 * HMAC pads its key with NULs, so such a secret could equal a shorter or the empty one.
 * @param {string} text
 */
function refuseNul(text) {
  if (text.includes('\0')) throw new Error('a secret has a NUL byte; save it as UTF-8 text')
}

/**
 * Says what to do about a secret that a server has refused.
 * @param {Buffer} secret
 */
function adviceOnRefusal(secret) {
  const text = secret.toString()
  if (text === '') return 'set TICKETING_TOKEN or TICKETING_TOKEN_FILE'
  const likely = "the likely cause: this client's secret"
  if (QUOTED.test(text)) return `${likely} has quotes around it`
  if (/^(export )?TICKETING_/.test(text)) return `${likely} begins with the name of a variable`
  if (/[\r\n]/.test(text)) return `${likely} has a line break inside`
  if (/^# | #/.test(text)) return `${likely} has a comment`
  return 'ask the operator whether it was changed or revoked, or ' +
    "compare it with the server's, where quotes count as a part of it"
}

module.exports = { secretsOfVariable, secretsOfFile, adviceOnRefusal }
