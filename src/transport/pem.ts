/** Certificates, keys and lists of revocations, taken apart into blocks of PEM however their files were saved. */

export interface PemBlock {
  /** As in `CERTIFICATE`. */
  readonly label: string
  /** From its first line to its last, each with `\n`. */
  readonly text: string
}

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----\n(?:(?!-----)[^\n]*\n)*-----END \1-----/g
const BEGIN = /-----BEGIN /g
const DER_SEQUENCE = 0x30

/**
 * PEM is ASCII, so that what is left of byte order marks and of UTF-16 can be taken out. OpenSSL would pass over a certificate behind a mark or a
 * blank without a word.
 */
export function plainPem(text: string): string {
  return text
    .replaceAll('\0', '')
    .replace(/[\uFEFF\uFFFD]/g, '')
    .replace(/\r\n?/g, '\n')
    .replace(/[^\n]+/g, (line) => line.trim())
}

/** Undefined where a block begins that does not end, as in a file that is being written. */
export function pemBlocks(text: string): PemBlock[] | undefined {
  const plain = plainPem(text)
  const blocks = [...plain.matchAll(BLOCK)].map(([block, label]) => ({ label: label!, text: `${block}\n` }))
  return blocks.length === (plain.match(BEGIN)?.length ?? 0) ? blocks : undefined
}

export function toPem(label: string, der: Buffer): string {
  return `-----BEGIN ${label}-----\n${der.toString('base64').replace(/.{1,64}/g, '$&\n')}-----END ${label}-----\n`
}

/** A text may begin with the digit 0 as well, which is the same byte. */
export function isDer(bytes: Buffer): boolean {
  return bytes[0] === DER_SEQUENCE && !bytes.includes('-----BEGIN ')
}
