// Reads PEM files by the rules of the Go client. OpenSSL has others, so it gets only clean blocks.
'use strict'

const { X509Certificate, createPrivateKey } = require('../builtins.cjs').crypto
const { MAX_PEM_FILE_BYTES, readFile } = require('./files.cjs')
const { trim } = require('./values.cjs')

/** @typedef {{ label: string, headers: string, der: Buffer }} Block */

const BEGIN = '-----BEGIN '
const END = '-----END '
const DASHES = '-----'

/**
 * Returns the CAs in a file, at least one. A bundle is of use without its damaged blocks.
 * @param {string} file
 */
function readAuthorities(file) {
  const blocks = readBlocks(file).filter(({ label, headers }) => label === 'CERTIFICATE' && headers === '')
  const authorities = blocks.flatMap(({ der }) => parseCertificate(der) ?? [])
  if (authorities.length === 0) throw noBlock('CERTIFICATE')
  return authorities
}

/**
 * Returns the client's certificate, followed by the intermediates.
 * @param {string} file
 */
function readChain(file) {
  const blocks = readBlocks(file).filter(({ label }) => label === 'CERTIFICATE')
  if (blocks.length === 0) throw noBlock('CERTIFICATE')
  return blocks.map(({ der }, index) => {
    const certificate = parseCertificate(der)
    if (!certificate) throw new Error(`certificate ${index + 1} is damaged; copy the file again`)
    return certificate
  })
}

/**
 * Returns the first key in a file, which must belong to the certificate.
 * @param {string} file
 * @param {X509Certificate} certificate
 */
function readKey(file, certificate) {
  const block = readBlocks(file).find(({ label }) => ` ${label}`.endsWith(' PRIVATE KEY'))
  if (!block) throw noBlock('PRIVATE KEY')
  if ((block.label + block.headers).includes('ENCRYPTED')) {
    throw new Error('the key is encrypted; decrypt it with `openssl pkey`')
  }
  for (const type of /** @type {const} */ (['pkcs8', 'pkcs1', 'sec1'])) {
    try {
      const key = createPrivateKey({ key: block.der, format: 'der', type })
      if (certificate.checkPrivateKey(key)) return key
    } catch {
      // Some tools write the wrong label, so each format is tried.
    }
  }
  throw new Error('the first key is damaged, or does not belong to the first certificate')
}

/**
 * Returns the blocks that are whole. Damaged ones and other text are passed over. It looks at each line once.
 * @param {string} file
 */
function readBlocks(file) {
  const content = readFile(file, MAX_PEM_FILE_BYTES)
  const text = content.toString().replaceAll('\ufeff', '')
  // A file that ends without a line break runs into the next one under cat(1).
  const lines = text.replaceAll(DASHES + BEGIN, `${DASHES}\n${BEGIN}`).match(/[^\r\n]+/g)?.map(trim) ?? []
  /** @type {Block[]} */
  const blocks = []
  /** @type {{ label: string, start: number } | undefined} */
  let begun
  for (const [index, line] of lines.entries()) {
    if (line.startsWith(BEGIN) && line.endsWith(DASHES)) {
      begun = { label: line.slice(BEGIN.length, -DASHES.length), start: index + 1 }
    } else if (begun && line.startsWith(END)) {
      const block = line === END + begun.label + DASHES && decode(begun.label, lines.slice(begun.start, index))
      if (block) blocks.push(block)
      begun = undefined
    }
  }
  return blocks
}

/**
 * Decodes the lines between BEGIN and END. Those with a colon at the start of the block are headers.
 * @param {string} label
 * @param {string[]} lines
 * @returns {Block | undefined}
 */
function decode(label, lines) {
  let start = 0
  while (lines[start]?.includes(':')) start++
  const body = lines.slice(start).join('').replace(/[ \t]/g, '')
  if (body.length % 4 !== 0 || !/^[A-Za-z0-9+/]*={0,2}$/.test(body)) return undefined
  return { label, headers: lines.slice(0, start).join('\n'), der: Buffer.from(body, 'base64') }
}

/**
 * Returns undefined unless the bytes are one certificate, with nothing behind it.
 * @param {Buffer} der
 */
function parseCertificate(der) {
  const DER_SEQUENCE = 0x30
  try {
    const certificate = der[0] === DER_SEQUENCE ? new X509Certificate(der) : undefined
    return certificate?.raw.equals(der) ? certificate : undefined
  } catch {
    return undefined
  }
}

/** @param {string} label */
function noBlock(label) {
  return new Error(`the file has no usable block ${BEGIN}${label}${DASHES}; it must be PEM, saved as UTF-8`)
}

module.exports = { readAuthorities, readChain, readKey }
