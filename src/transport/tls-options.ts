/**
 * Validates the `tls` option and normalises all forms that `node:tls` accepts to PEM strings. Both transports
 * and the management server use it, so they accept the same input and give the same errors.
 */
import { createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto'
import type { SecureContextOptions } from 'node:tls'
import { BadTlsOption, reasonOf } from './bad-tls-option.js'
import { isDer, pemBlocks, toPem } from './pem.js'
import { type Pkcs12, readPkcs12 } from './pkcs12.js'
import type { CertificateOptions, TlsOptions } from './transport.js'

/** Loads `node:tls` only in a process that uses it. */
const createSecureContext = (options: SecureContextOptions) =>
  process.getBuiltinModule('node:tls').createSecureContext(options)

export const TLS_FIELDS = ['cert', 'key', 'ca', 'pfx', 'passphrase', 'crl'] as const

interface Certificate {
  /** The original PEM. Re-encoding would lose the trust settings of a `TRUSTED CERTIFICATE`. */
  readonly pem: string
  readonly parsed: X509Certificate
}

/** The node's certificate chain and private key. */
interface Identity {
  readonly certificates: readonly Certificate[]
  readonly key: KeyObject
}

const KINDS = {
  certificate: { labels: /^(TRUSTED |X509 )?CERTIFICATE$/, label: 'CERTIFICATE', what: 'certificates' },
  key: { labels: /PRIVATE KEY$/, label: 'PRIVATE KEY', what: 'a private key' },
  crl: { labels: /^X509 CRL$/, label: 'X509 CRL', what: 'certificate revocation lists' },
} as const

type Kind = (typeof KINDS)[keyof typeof KINDS]

/**
 * Normalises the options: `cert` starts with the leaf, `key` is unencrypted PKCS #8, and `ca` and `crl` are
 * concatenated blocks. Idempotent. It does not check dates or names, which peers verify. Throws
 * `ERR_SKEIN_INVALID_OPTION`, and never quotes a key.
 */
export function checkTls(given: CertificateOptions): TlsOptions {
  return normalise(given, true)
}

/** Like `checkTls`, for a server without client certificates. `ca` defaults to its own chain. */
export function checkServerTls(given: CertificateOptions): TlsOptions {
  return normalise(given, false)
}

function normalise(given: CertificateOptions, needsCa: boolean): TlsOptions {
  if (typeof given !== 'object' || given === null)
    throw new BadTlsOption('', 'not an object', 'an object with cert, key and ca')
  if (given.passphrase !== undefined && typeof given.passphrase !== 'string')
    throw new BadTlsOption('passphrase', 'not a string', 'the passphrase of the key or of the pfx')
  const isPfx = given.pfx !== undefined
  const { certificates, key } = isPfx ? identityFromPfx(given) : identityFromCertAndKey(given)
  const leaf = certificates.find(({ parsed }) => parsed.checkPrivateKey(key))
  if (leaf === undefined) {
    const expected = `the key of ${subjectOf(certificates[0]!.parsed)}`
    throw new BadTlsOption(isPfx ? 'pfx' : 'key', 'the key of another certificate', expected)
  }
  const chain = certificates.filter((each) => each !== leaf)
  // Trust the CAs in a pfx, as `node:tls` does, but only if `ca` is not set.
  const pfxCas = isPfx && given.ca === undefined ? chain.filter(({ parsed }) => parsed.ca) : []
  const configuredCas = () =>
    needsCa || given.ca !== undefined ? certificatesOf('ca', given.ca) : certificates
  const tls: TlsOptions = {
    cert: joined([leaf, ...chain]),
    key: key.export({ type: 'pkcs8', format: 'pem' }) as string,
    ca: joined(pfxCas.length > 0 ? pfxCas : configuredCas()),
    ...revocationsOf(given.crl),
  }
  try {
    createSecureContext({ cert: tls.cert, key: tls.key })
  } catch (cause) {
    const expected = 'a certificate and a key that are strong enough for TLS 1.3'
    throw new BadTlsOption(isPfx ? 'pfx' : 'cert', `refused by OpenSSL (${reasonOf(cause)})`, expected, cause)
  }
  return tls
}

/** Normalises `ca` for a client without a certificate. */
export function checkAuthorities(ca: CertificateOptions['ca']): string {
  return joined(certificatesOf('ca', ca))
}

/** Converts checked options for `node:tls`, which reads only the first CRL of a string. */
export function secureContextOptions({ cert, key, ca, crl }: TlsOptions): SecureContextOptions {
  const lists = crl === undefined ? {} : { crl: pemBlocks(crl)!.map(({ text }) => text) }
  return { cert, key, ca, ...lists, minVersion: 'TLSv1.3' }
}

/** Describes a certificate for messages, by its alternative names or else its subject. */
export function subjectOf(certificate: X509Certificate): string {
  const names = certificate.subjectAltName?.replace(/\b(DNS|IP Address):/g, '')
  return `the certificate for ${names ?? certificate.subject?.replaceAll('\n', ', ') ?? 'an unnamed subject'}`
}

const joined = (certificates: readonly Certificate[]) => certificates.map(({ pem }) => pem).join('')

function identityFromCertAndKey(given: CertificateOptions): Identity {
  const certificates = certificatesOf('cert', given.cert)
  const [source, passphrase] = singleItem('key', given.key, 'pem', given.passphrase)
  const bytes = bytesOf(source)
  const blocks = bytes !== undefined && isDer(bytes) ? [bytes] : blocksOf('key', source, KINDS.key)
  if (blocks.length > 1) throw new BadTlsOption('key', `${blocks.length} keys`, ONE_IDENTITY)
  return { certificates, key: keyOf(blocks[0]!, passphrase) }
}

function keyOf(key: string | Buffer, passphrase: string | undefined): KeyObject {
  const forms =
    typeof key === 'string'
      ? [{ format: 'pem' } as const]
      : (['pkcs8', 'pkcs1', 'sec1'] as const).map((type) => ({ format: 'der', type }) as const)
  const failures: Error[] = []
  for (const form of forms) {
    try {
      return createPrivateKey({ key, ...form, passphrase })
    } catch (error) {
      failures.push(error as Error)
    }
  }
  const [cause] = failures
  if (!isEncrypted(key)) throw new BadTlsOption('key', 'damaged', 'a private key as PEM or DER', cause)
  const found = passphrase === undefined ? 'missing' : 'wrong'
  throw new BadTlsOption('passphrase', found, 'the passphrase with which the key is encrypted', cause)
}

/** Tests without a passphrase: 1 in 256 wrong ones gives valid padding, and looks like a damaged key. */
function isEncrypted(key: string | Buffer): boolean {
  if (typeof key === 'string') return key.includes('ENCRYPTED')
  try {
    createPrivateKey({ key, format: 'der', type: 'pkcs8' })
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ERR_MISSING_PASSPHRASE'
  }
}

function identityFromPfx(given: CertificateOptions): Identity {
  if (given.cert !== undefined || given.key !== undefined)
    throw new BadTlsOption('pfx', 'set together with cert or key', 'either pfx, or cert and key')
  const [source, passphrase] = singleItem('pfx', given.pfx, 'buf', given.passphrase)
  const pfx = bytesOf(source)
  if (pfx === undefined || !isDer(pfx))
    throw new BadTlsOption(
      'pfx',
      'not PKCS #12',
      'the bytes of a .pfx or .p12 file, read without an encoding',
    )
  const { keys, certificates } = contentOfPfx(pfx, passphrase)
  if (keys.length !== 1) throw new BadTlsOption('pfx', `a file with ${keys.length} keys`, ONE_IDENTITY)
  return { certificates: certificatesOf('pfx', certificates), key: keys[0]! }
}

function contentOfPfx(pfx: Buffer, passphrase: string | undefined): Pkcs12 {
  try {
    createSecureContext({ pfx, passphrase })
    return readPkcs12(pfx, passphrase ?? '')
  } catch (cause) {
    const reason = reasonOf(cause)
    if (/mac verify/i.test(reason)) {
      const found = passphrase === undefined ? 'missing' : 'wrong'
      throw new BadTlsOption('passphrase', found, 'the passphrase with which the pfx is encrypted', cause)
    }
    const expected = 'a key and its certificate in PKCS #12, encrypted with AES or triple DES (not RC2)'
    throw new BadTlsOption('pfx', `unreadable (${reason})`, expected, cause)
  }
}

const ONE_IDENTITY = 'one key, because a node presents the same certificate to all peers'

/** Unwraps the array form of `node:tls`. It must have one item, which may have its own passphrase. */
function singleItem(
  field: 'key' | 'pfx',
  value: unknown,
  inner: 'pem' | 'buf',
  passphrase: string | undefined,
): [source: unknown, passphrase: string | undefined] {
  if (!Array.isArray(value)) return [value, passphrase]
  if (value.length !== 1) throw new BadTlsOption(field, `a list of ${value.length}`, ONE_IDENTITY)
  const [item] = value
  return item?.[inner] === undefined ? [item, passphrase] : [item[inner], item.passphrase ?? passphrase]
}

/** Parses every certificate, because OpenSSL would silently ignore damaged ones. */
function certificatesOf(field: string, value: unknown): Certificate[] {
  return blocksOf(field, value, KINDS.certificate).map((pem, index, all) => {
    try {
      return { pem, parsed: new X509Certificate(pem) }
    } catch (cause) {
      const found = `damaged in certificate ${index + 1} of ${all.length}`
      throw new BadTlsOption(field, found, 'certificates as PEM or DER', cause)
    }
  })
}

function revocationsOf(value: unknown): Pick<TlsOptions, 'crl'> {
  if (value === undefined || (Array.isArray(value) && value.length === 0)) return {}
  const lists = blocksOf('crl', value, KINDS.crl)
  for (const [index, crl] of lists.entries()) {
    try {
      // An empty `ca` stops Node from copying its root store.
      createSecureContext({ crl, ca: [] })
    } catch (cause) {
      const found = `damaged in list ${index + 1} of ${lists.length}`
      throw new BadTlsOption('crl', found, `${KINDS.crl.what} as PEM or DER`, cause)
    }
  }
  return { crl: lists.join('') }
}

function bytesOf(value: unknown): Buffer | undefined {
  return ArrayBuffer.isView(value) ? Buffer.from(value.buffer, value.byteOffset, value.byteLength) : undefined
}

/** Returns the blocks of one kind, or throws if there are none. One file can hold key and certificate. */
function blocksOf(field: string, value: unknown, kind: Kind): string[] {
  const refuse = (found: string) => new BadTlsOption(field, found, `${kind.what} as PEM or DER`)
  const sources: readonly unknown[] = Array.isArray(value) ? value : [value]
  if (sources.length === 0) throw refuse('an empty list')
  return sources.flatMap((source, index) => {
    const where = sources.length > 1 ? ` (item ${index + 1} of ${sources.length})` : ''
    const bytes = bytesOf(source)
    if (bytes !== undefined && isDer(bytes)) return [toPem(kind.label, bytes)]
    const text = bytes?.toString('utf8') ?? source
    if (typeof text !== 'string') throw refuse(text === undefined ? 'missing' : 'neither a string nor bytes')
    // A block in UTF-16 would be skipped silently, if the file also has one in ASCII.
    if (text.includes('\0') && !text.startsWith('0')) throw refuse(`UTF-16 or binary data, not ASCII${where}`)
    const blocks = pemBlocks(text)
    const wanted = blocks?.filter(({ label }) => kind.labels.test(label)) ?? []
    if (wanted.length > 0) return wanted.map((block) => block.text)
    throw refuse(`${diagnoseInput(text, blocks?.[0]?.label)}${where}`)
  })
}

/** Diagnoses common input mistakes. `label` is that of the first PEM block. */
function diagnoseInput(text: string, label: string | undefined): string {
  if (label !== undefined) return `PEM that holds a ${label}`
  if (text.trim() === '') return 'empty'
  if (text.includes('-----\\n')) return 'PEM with \\n in place of its line breaks'
  if (text.includes('-----BEGIN ')) return 'PEM that is truncated, or has lost its line breaks'
  if (text.startsWith('LS0tLS1CRUdJTi')) return 'PEM that is still encoded as base64'
  if (/^[^\n]*\.(pem|crt|cer|key|der|crl)$/.test(text)) return 'the name of a file, not its content'
  return text.startsWith('0') && text.includes('\uFFFD') ? 'DER that was read as a string' : 'not PEM'
}
