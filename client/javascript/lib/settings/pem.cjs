// Reads PEM files, as people save them. The runtime's TLS library decodes the blocks.
'use strict'

const { X509Certificate, createPrivateKey } = require('../builtins.cjs').crypto
const { MAX_PEM_FILE_BYTES, readFile } = require('./files.cjs')
const { trim } = require('./values.cjs')

/**
 * Returns the CAs in a file, at least one. A bundle is of use without its damaged blocks.
 * @param {string} file
 */
function readAuthorities(file) {
  const authorities = readCertificates(file).filter(certificate => certificate !== undefined)
  if (authorities.length === 0) throw noBlock('CERTIFICATE')
  return authorities
}

/**
 * Returns the client's certificate, followed by the intermediates.
 * @param {string} file
 */
function readChain(file) {
  const chain = readCertificates(file)
  if (chain.length === 0) throw noBlock('CERTIFICATE')
  return chain.map((certificate, index) => {
    if (!certificate) throw new Error(`certificate ${index + 1} is damaged; copy the file again`)
    return certificate
  })
}

/**
 * Returns the first key in a file, which must belong to the certificate.
 * @param {string} file
 * @param {import('node:crypto').X509Certificate} certificate
 */
function readKey(file, certificate) {
  const block = readBlocks(file).find(text => /^-----BEGIN [A-Z ]*PRIVATE KEY-----\n/.test(text))
  if (!block) throw noBlock('PRIVATE KEY')
  let key
  try {
    key = createPrivateKey(block)
  } catch (cause) {
    if (block.includes('ENCRYPTED')) throw new Error('the key is encrypted; decrypt it with `openssl pkey`', { cause })
    throw noBlock('PRIVATE KEY')
  }
  if (!certificate.checkPrivateKey(key)) throw new Error('the first key does not belong to the first certificate')
  return key
}

/**
 * Returns the certificates in a file, with undefined for a damaged one.
 * @param {string} file
 */
function readCertificates(file) {
  return readBlocks(file).filter(block => block.startsWith('-----BEGIN CERTIFICATE-----\n')).map(block => {
    try {
      return new X509Certificate(block)
    } catch {
      return undefined
    }
  })
}

/**
 * Returns the text of a file without byte order marks, indentation and blank lines. It is cut before each BEGIN line,
 * because the library reads one block at a time.
 * @param {string} file
 */
function readBlocks(file) {
  const text = readFile(file, MAX_PEM_FILE_BYTES).toString().replaceAll('\ufeff', '')
  // A file that ends without a line break runs into the next one under cat(1).
  const lines = text.replaceAll('----------BEGIN ', '-----\n-----BEGIN ').split(/[\r\n]+/)
  const clean = `${lines.map(trim).filter(Boolean).join('\n')}\n`
  return clean.split(/(?<=\n)(?=-----BEGIN )/)
}

/** @param {string} label */
function noBlock(label) {
  return new Error(`the file has no usable block -----BEGIN ${label}-----; it must be PEM, saved as UTF-8`)
}

module.exports = { readAuthorities, readChain, readKey }
