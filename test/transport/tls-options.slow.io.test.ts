import { createPrivateKey, X509Certificate } from 'node:crypto'
import { inspect } from 'node:util'
import { describe, expect, it } from 'vitest'
import { plainTls } from '../../src/transport/network-options.js'
import { checkServerTls, checkTls } from '../../src/transport/tls-options.js'
import type { CertificateOptions } from '../../src/transport/transport.js'
import { hasOpenssl, pfxOf, revocationsBy } from './openssl.js'
import { Authority } from './tls-certificates.js'

const ours = new Authority('ours')
const good = ours.issue({ hosts: ['a.example', '127.0.0.1'] })
const other = ours.issue({ hosts: ['b.example'] })
const plain = checkTls(good)
const key = createPrivateKey(good.key)
const der = (pem: string) => new X509Certificate(pem).raw
const locked = { cipher: 'aes-256-cbc', passphrase: 'sesame' } as const
const lockedPem = key.export({ type: 'pkcs8', format: 'pem', ...locked })
const lockedDer = key.export({ type: 'pkcs8', format: 'der', ...locked })

describe('certificates are normalised', () => {
  const both = good.key + good.cert
  it.each<[string, CertificateOptions]>([
    ['what came out', plain],
    ['Buffers', { cert: Buffer.from(good.cert), key: Buffer.from(good.key), ca: Buffer.from(good.ca) }],
    [
      'a part of a Uint8Array',
      { cert: new TextEncoder().encode(other.cert + good.cert).subarray(other.cert.length) },
    ],
    ['lists', { cert: [good.cert], key: [good.key], ca: [Buffer.from(good.ca)], crl: [] }],
    ['DER', { cert: der(good.cert), key: key.export({ type: 'pkcs8', format: 'der' }), ca: der(good.ca) }],
    ['a key as PKCS #1 in DER', { key: key.export({ type: 'pkcs1', format: 'der' }) }],
    ['one file for both', { cert: both, key: both }],
    ['an encrypted key', { key: lockedPem, passphrase: 'sesame' }],
    ['an encrypted key as DER', { key: lockedDer, passphrase: 'sesame' }],
    [
      'a key encrypted the old way',
      { key: key.export({ type: 'pkcs1', format: 'pem', ...locked }), passphrase: 'sesame' },
    ],
    ['a key with its own passphrase', { key: [{ pem: lockedPem, passphrase: 'sesame' }], passphrase: 'no' }],
  ])('from %s', (_, given) => expect(checkTls({ ...good, ...given })).toEqual(plain))

  it("with the node's own first", () => {
    expect(checkTls({ ...good, cert: [good.ca, good.cert] }).cert).toBe(plain.cert + plain.ca)
  })
})

it.each<[string, object]>([
  ['tls.cert is missing', { cert: undefined }],
  ['tls.ca is missing', { ca: undefined }],
  ['tls.ca is UTF-16', { ca: Buffer.concat([Buffer.from(other.ca), Buffer.from(good.ca, 'utf16le')]) }],
  ['tls.ca is an empty list', { ca: [] }],
  ['tls.ca is empty (item 2 of 2)', { ca: [good.ca, ''] }],
  ['tls.cert is neither a string nor bytes', { cert: 5 }],
  ['tls.cert is the name of a file', { cert: '/etc/skein/tls.crt' }],
  ['tls.cert is PEM that holds a RSA PRIVATE KEY', { cert: good.key }],
  ['tls.key is PEM that holds a CERTIFICATE', { key: good.cert }],
  ['tls.ca is PEM that is truncated', { ca: good.ca + other.cert.slice(0, 300) }],
  ['tls.key is PEM with \\n in place', { key: good.key.replace(/\r?\n/g, '\\n') }],
  ['tls.key is PEM that is still encoded as base64', { key: btoa(good.key) }],
  ['tls.cert is DER that was read as a string', { cert: der(good.cert).toString() }],
  ['tls.ca is damaged in certificate 2 of 2', { ca: good.ca + good.ca.replace('\nMII', '\nAAA') }],
  ['tls.key is damaged', { key: good.key.replace('\nMII', '\nAAA') }],
  ['tls.key is 2 keys', { key: good.key + other.key }],
  ['tls.key is a list of 2', { key: [good.key, other.key] }],
  ['expected the key of the certificate for a.example, 127.0.0.1', { key: other.key }],
  ['tls.passphrase is missing', { key: lockedPem }],
  ['tls.passphrase is missing', { key: lockedDer }],
  ['tls.passphrase is wrong', { key: lockedPem, passphrase: 'hunter2' }],
  ['tls.passphrase is wrong', { key: lockedDer, passphrase: 'hunter2' }],
  ['tls.pfx is set together with cert or key', { pfx: der(good.cert) }],
  ['tls.pfx is unreadable', { cert: undefined, key: undefined, pfx: der(good.cert) }],
  ['tls.crl is damaged in list 1 of 1', { crl: der(good.cert) }],
])('says that %s, and quotes no secret', (words, wrong) => {
  expect(() => checkTls({ ...good, ...wrong })).toThrow(words)
  const error = thrownBy(() => plainTls({ ...good, ...wrong }))
  expect(error).toMatchObject({ code: 'ERR_SKEIN_INVALID_OPTION', path: expect.stringMatching(/^tls\.\w+$/) })
  expect(inspect(error)).not.toMatch(/MII|hunter2/)
})

it('reports a wrong passphrase even if it yields valid padding', () => {
  const isLucky = (passphrase: string) => {
    const error = thrownBy(() =>
      createPrivateKey({ key: lockedDer, format: 'der', type: 'pkcs8', passphrase }),
    )
    return !/BAD_DECRYPT/.test((error as NodeJS.ErrnoException).code ?? '')
  }
  const passphrase = Array.from({ length: 10_000 }, (_, index) => `no-${index}`).find(isLucky)
  expect(passphrase).toBeDefined()
  expect(() => checkTls({ ...good, key: lockedDer, passphrase })).toThrow('tls.passphrase is wrong')
})

it('does not quote a key in a misspelled field', () => {
  const error = thrownBy(() => plainTls({ ...good, keys: good.key } as CertificateOptions))
  expect(inspect(error)).toContain('expected tls.key')
  expect(inspect(error)).not.toContain('MII')
})

it('setTls rejects unknown fields, and names the one that was meant', () => {
  expect(() => plainTls({ ...good, serial: 7 } as CertificateOptions)).toThrow('option tls.serial')
  expect(() => plainTls({ ...good, crls: [] } as CertificateOptions)).toThrow('expected tls.crl')
})

describe.skipIf(!hasOpenssl)('files written by openssl (needs OpenSSL 3, not LibreSSL)', () => {
  const legacy = '-certpbe PBE-SHA1-3DES -keypbe PBE-SHA1-3DES -macalg sha1'
  it.each([
    ['sesame', ''],
    ['', ''],
    ['sésame-🔑', '-certpbe AES-128-CBC'],
    ['sésame-that-is-longer-than-one-block-of-the-hash', legacy],
    ['', legacy],
    ['sesame', '-certpbe NONE -keypbe NONE'],
  ])('a pfx with the passphrase "%s" %s yields cert, key and ca', (passphrase, flags) => {
    const pfx = pfxOf(good, passphrase, flags)
    const given = passphrase === '' ? { pfx } : { pfx, passphrase }
    expect(checkTls(given)).toEqual({ ...plain, cert: plain.cert + plain.ca })
  })

  it('an explicit ca overrides that of a pfx, and the passphrase is required', () => {
    const buf = pfxOf(good, 'sesame')
    expect(checkTls({ pfx: [{ buf, passphrase: 'sesame' }], ca: other.cert }).ca).toBe(checkTls(other).cert)
    expect(() => checkTls({ pfx: buf })).toThrow('tls.passphrase is missing')
    expect(() => checkTls({ pfx: buf, passphrase: 'no' })).toThrow('tls.passphrase is wrong')
  })

  it('a server takes a pfx without an authority, and a node does not', () => {
    const given = { pfx: pfxOf({ ...good, ca: other.cert }, 'sesame'), passphrase: 'sesame' }
    expect(checkServerTls(given).key).toBe(plain.key)
    expect(() => checkTls(given)).toThrow('tls.ca is missing')
  })

  it('CRLs are accepted as PEM and as DER', () => {
    const crl = revocationsBy(ours, other)
    const asDer = Buffer.from(crl.replace(/-----.*-----/g, ''), 'base64')
    expect(checkTls({ ...good, crl: [crl, asDer] }).crl).toBe(crl + crl)
  })
})

function thrownBy(act: () => unknown): unknown {
  try {
    return act()
  } catch (error) {
    return error
  }
}
