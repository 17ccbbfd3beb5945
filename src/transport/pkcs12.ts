/**
 * Extracts the key and certificates from a PKCS #12 file (RFC 7292). Node reads such files but does not
 * expose their content, and the addon and uWebSockets.js need PEM. The caller must first let OpenSSL verify
 * the file's integrity and passphrase.
 */
import { createDecipheriv, createHash, createPrivateKey, type KeyObject, pbkdf2Sync } from 'node:crypto'

export interface Pkcs12 {
  readonly keys: KeyObject[]
  /** DER-encoded. */
  readonly certificates: Buffer[]
}

/** An ASN.1 value. */
interface Asn1Value {
  readonly tag: number
  /** The encoding, including tag and length. */
  readonly whole: Buffer
  readonly content: Buffer
}

const CONSTRUCTED = 0x20
const SEQUENCE = 0x30
const INDEFINITE = 0x80

// Object identifiers, as the hex of their content.
const PKCS = '2a864886f70d01'
const DATA = `${PKCS}0701`
const ENCRYPTED_DATA = `${PKCS}0706`
const KEY_BAG = `${PKCS}0c0a0101`
const SHROUDED_KEY_BAG = `${PKCS}0c0a0102`
const CERTIFICATE_BAG = `${PKCS}0c0a0103`
const NESTED_BAGS = `${PKCS}0c0a0106`
const PBES2 = `${PKCS}050d`
const PBKDF2 = `${PKCS}050c`
const SHA1_AND_TRIPLE_DES = `${PKCS}0c0103`
const HMACS: Readonly<Record<string, string>> = {
  '2a864886f70d0207': 'sha1',
  '2a864886f70d0208': 'sha224',
  '2a864886f70d0209': 'sha256',
  '2a864886f70d020a': 'sha384',
  '2a864886f70d020b': 'sha512',
}
const CIPHERS: Readonly<Record<string, readonly [name: string, keyBytes: number]>> = {
  '608648016503040102': ['aes-128-cbc', 16],
  '608648016503040116': ['aes-192-cbc', 24],
  '60864801650304012a': ['aes-256-cbc', 32],
  '2a864886f70d0307': ['des-ede3-cbc', 24],
}
const UNKNOWN_CIPHER = 'its certificates are encrypted with neither AES-CBC nor triple DES'

/** Parses the file. Error messages are clauses, for use inside a `BadTlsOption`. */
export function readPkcs12(file: Buffer, passphrase: string): Pkcs12 {
  const found: Pkcs12 = { keys: [], certificates: [] }
  const [, authenticated] = partsOf(valueAt(file))
  for (const safe of partsOf(valueAt(decryptedContent(authenticated!, passphrase))))
    collect(valueAt(decryptedContent(safe, passphrase)), passphrase, found)
  return found
}

function collect(bags: Asn1Value, passphrase: string, found: Pkcs12): void {
  for (const bag of partsOf(bags)) {
    const [kind, value] = oidAndValue(bag)
    if (kind === KEY_BAG || kind === SHROUDED_KEY_BAG)
      found.keys.push(createPrivateKey({ key: value.whole, format: 'der', type: 'pkcs8', passphrase }))
    else if (kind === CERTIFICATE_BAG) found.certificates.push(octetsOf(oidAndValue(value)[1]))
    else if (kind === NESTED_BAGS) collect(value, passphrase, found)
  }
}

/** Returns the content of a ContentInfo, decrypted if necessary. */
function decryptedContent(info: Asn1Value, passphrase: string): Buffer {
  const [kind, value] = oidAndValue(info)
  if (kind === DATA) return octetsOf(value)
  if (kind !== ENCRYPTED_DATA) throw new Error('it is encrypted with a public key instead of a passphrase')
  const [, algorithm, encrypted] = partsOf(partsOf(value)[1]!)
  const [cipher, key, iv] = cipherOf(algorithm!, passphrase)
  const decipher = createDecipheriv(cipher, key, iv)
  return Buffer.concat([decipher.update(octetsOf(encrypted!)), decipher.final()])
}

function cipherOf(algorithm: Asn1Value, passphrase: string): [name: string, key: Buffer, iv: Buffer] {
  const [scheme, parameters] = partsOf(algorithm)
  const [first, second] = partsOf(parameters!) as [Asn1Value, Asn1Value]
  if (hexOf(scheme!) === SHA1_AND_TRIPLE_DES) {
    const derive = (purpose: number, bytes: number) =>
      legacyKey(passphrase, first.content, numberOf(second), purpose, bytes)
    return ['des-ede3-cbc', derive(1, 24), derive(2, 8)]
  }
  if (hexOf(scheme!) !== PBES2) throw new Error(UNKNOWN_CIPHER)
  const [derivation, settings] = partsOf(first)
  const [encryption, iv] = partsOf(second)
  const [salt, rounds, ...rest] = partsOf(settings!)
  const hmac = rest.find(({ tag }) => tag === SEQUENCE)
  const digest = hmac === undefined ? 'sha1' : HMACS[hexOf(partsOf(hmac)[0]!)]
  const cipher = CIPHERS[hexOf(encryption!)]
  if (hexOf(derivation!) !== PBKDF2 || digest === undefined || cipher === undefined)
    throw new Error(UNKNOWN_CIPHER)
  return [cipher[0], pbkdf2Sync(passphrase, salt!.content, numberOf(rounds!), cipher[1], digest), iv!.content]
}

/** The derivation of appendix B with SHA-1, which older files use. `purpose`: 1 for the key, 2 for the IV. */
function legacyKey(passphrase: string, salt: Buffer, rounds: number, purpose: number, bytes: number): Buffer {
  const blockBytes = 64
  const filled = (part: Buffer) => Buffer.alloc(Math.ceil(part.length / blockBytes) * blockBytes, part)
  const input = Buffer.concat([filled(salt), filled(Buffer.from(`${passphrase}\0`, 'utf16le').swap16())])
  let key = Buffer.alloc(0)
  while (key.length < bytes) {
    let hash = Buffer.concat([Buffer.alloc(blockBytes, purpose), input])
    for (let round = 0; round < rounds; round += 1) hash = createHash('sha1').update(hash).digest()
    key = Buffer.concat([key, hash])
    // Add the repeated hash plus 1 to each input block, as big-endian integers.
    const addend = filled(hash)
    for (let from = 0; from < input.length; from += blockBytes) {
      for (let at = blockBytes - 1, carry = 1; at >= 0; at -= 1, carry >>= 8) {
        carry += input[from + at]! + addend[at]!
        input[from + at] = carry
      }
    }
  }
  return key.subarray(0, bytes)
}

/** Unpacks a SEQUENCE of an object identifier and an explicitly tagged value. */
function oidAndValue(value: Asn1Value): [kind: string, value: Asn1Value] {
  const [kind, wrapped] = partsOf(value)
  return [hexOf(kind!), valueAt(wrapped!.content)]
}

const hexOf = (value: Asn1Value) => value.content.toString('hex')
const numberOf = (value: Asn1Value) => value.content.readUIntBE(0, value.content.length)

/** Reads an OCTET STRING, which BER may split into parts. */
function octetsOf(value: Asn1Value): Buffer {
  return (value.tag & CONSTRUCTED) === 0 ? value.content : Buffer.concat(partsOf(value).map(octetsOf))
}

function partsOf({ content }: Asn1Value): Asn1Value[] {
  const parts: Asn1Value[] = []
  for (let at = 0; at < content.length; at += parts.at(-1)!.whole.length)
    parts.push(valueAt(content.subarray(at)))
  return parts
}

function valueAt(bytes: Buffer): Asn1Value {
  const [tag, first] = [bytes.readUInt8(0), bytes.readUInt8(1)]
  if (first === INDEFINITE) {
    let end = 2
    while (bytes.readUInt16BE(end) !== 0) end += valueAt(bytes.subarray(end)).whole.length
    return { tag, whole: bytes.subarray(0, end + 2), content: bytes.subarray(2, end) }
  }
  const from = first < INDEFINITE ? 2 : 2 + first - INDEFINITE
  const end = from + (first < INDEFINITE ? first : bytes.readUIntBE(2, from - 2))
  return { tag, whole: bytes.subarray(0, end), content: bytes.subarray(from, end) }
}
