/** Authorities and certificates of tests, made as they are needed. */
import { generateKeyPairSync, privateEncrypt } from 'node:crypto'
import { isIP } from 'node:net'
import forge from 'node-forge'
import type { TlsOptions } from '../../src/transport/transport.js'

const DAY_MS = 24 * 60 * 60 * 1000
const SUBJECT_DNS = 2
const SUBJECT_IP = 7
/** What precedes a SHA-256 digest in a PKCS #1 v1.5 signature. */
const SHA256_DIGEST_INFO = '3031300d060960864801650304020105000420'
const SHA256_WITH_RSA = '1.2.840.113549.1.1.11'

export interface Leaf {
  /** Names and literal addresses that it is for. */
  readonly hosts: readonly string[]
  /** Days from now at which it ends; negative: expired. Default 2. */
  readonly days?: number
  /** Days from now at which it begins. Default -10. */
  readonly fromDays?: number
}

let serial = 0

function newKey(): forge.pki.rsa.KeyPair {
  // Node draws a key in a tenth of the time.
  const { privateKey } = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    // With a small exponent, OpenSSL uses a prime search that is three times faster.
    publicExponent: 257,
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  })
  const key = forge.pki.privateKeyFromPem(privateKey)
  // forge needs a quarter of a second for each signature.
  key.sign = (sha256: forge.md.MessageDigest) =>
    privateEncrypt(privateKey, Buffer.from(SHA256_DIGEST_INFO + sha256.digest().toHex(), 'hex')).toString(
      'binary',
    )
  return { privateKey: key, publicKey: forge.pki.setRsaPublicKey(key.n, key.e) }
}

function newCertificate(name: string, publicKey: forge.pki.rsa.PublicKey): forge.pki.Certificate {
  serial += 1
  const certificate = forge.pki.createCertificate()
  certificate.publicKey = publicKey
  certificate.serialNumber = `01${serial.toString(16).padStart(8, '0')}`
  certificate.validity.notBefore = new Date(Date.now() - 10 * DAY_MS)
  certificate.validity.notAfter = new Date(Date.now() + DAY_MS)
  certificate.setSubject([{ name: 'commonName', value: name }])
  return certificate
}

/** A certificate authority for tests. */
export class Authority {
  readonly pem: string
  private readonly keys = newKey()
  private readonly certificate: forge.pki.Certificate

  /** With a `parent`, this is an intermediate authority. */
  constructor(name: string, parent?: Authority) {
    this.certificate = newCertificate(name, this.keys.publicKey)
    this.certificate.setIssuer((parent ?? this).certificate.subject.attributes)
    this.certificate.setExtensions([{ name: 'basicConstraints', cA: true, critical: true }])
    this.certificate.sign((parent ?? this).keys.privateKey, forge.md.sha256.create())
    this.pem = forge.pki.certificateToPem(this.certificate)
  }

  get keyPem(): string {
    return forge.pki.privateKeyToPem(this.keys.privateKey)
  }

  /** A revocation list with these certificates. */
  revoke(...revoked: readonly TlsOptions[]): string {
    const { Class, Type, create, toDer, oidToDer, dateToUtcTime } = forge.asn1
    const value = (type: number, content: string) => create(Class.UNIVERSAL, type, false, content)
    const sequence = (...parts: forge.asn1.Asn1[]) => create(Class.UNIVERSAL, Type.SEQUENCE, true, parts)
    const inDays = (days: number) => value(Type.UTCTIME, dateToUtcTime(new Date(Date.now() + days * DAY_MS)))
    const algorithm = sequence(value(Type.OID, oidToDer(SHA256_WITH_RSA).getBytes()), value(Type.NULL, ''))
    const entries = revoked.map(({ cert }) => {
      const { serialNumber } = forge.pki.certificateFromPem(cert)
      return sequence(value(Type.INTEGER, forge.util.hexToBytes(serialNumber)), inDays(-1))
    })
    const issuer = forge.pki.distinguishedNameToAsn1(this.certificate.subject)
    const list = sequence(algorithm, issuer, inDays(-1), inDays(1), sequence(...entries))
    const signature = this.keys.privateKey.sign(forge.md.sha256.create().update(toDer(list).getBytes()))
    const body = toDer(sequence(list, algorithm, value(Type.BITSTRING, `\0${signature}`))).getBytes()
    return forge.pem.encode({ type: 'X509 CRL', body })
  }

  /** A node's certificate, its key, and this authority as the one to trust. */
  issue(leaf: Leaf): TlsOptions {
    const keys = newKey()
    const certificate = newCertificate(leaf.hosts[0] ?? 'nobody', keys.publicKey)
    certificate.validity.notBefore = new Date(Date.now() + (leaf.fromDays ?? -10) * DAY_MS)
    certificate.validity.notAfter = new Date(Date.now() + (leaf.days ?? 2) * DAY_MS)
    certificate.setIssuer(this.certificate.subject.attributes)
    const altNames = leaf.hosts.map((host) =>
      isIP(host) === 0 ? { type: SUBJECT_DNS, value: host } : { type: SUBJECT_IP, ip: host },
    )
    // An empty list of names is malformed.
    if (altNames.length > 0) certificate.setExtensions([{ name: 'subjectAltName', altNames }])
    certificate.sign(this.keys.privateKey, forge.md.sha256.create())
    return {
      cert: forge.pki.certificateToPem(certificate),
      key: forge.pki.privateKeyToPem(keys.privateKey),
      ca: this.pem,
    }
  }
}
