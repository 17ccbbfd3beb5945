/** Splits certificates, keys and CRLs into PEM blocks, with any line endings. */

export interface PemBlock {
  /** For example `CERTIFICATE`. */
  readonly label: string
  /** The whole block, including its BEGIN and END lines. Every line ends with `\n`. */
  readonly text: string
}

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----\n(?:(?!-----)[^\n]*\n)*-----END \1-----/g
const BEGIN = /-----BEGIN /g
const DER_SEQUENCE = 0x30

/** Returns the blocks, or undefined if one is unterminated, as in a partly written file. */
export function pemBlocks(text: string): PemBlock[] | undefined {
  // OpenSSL would silently skip a certificate that follows indentation or a byte order mark.
  const plain = text
    .split(/\r\n?|\n/)
    .map((line) => line.trim())
    .join('\n')
  const blocks = [...plain.matchAll(BLOCK)].map(([block, label]) => ({ label: label!, text: `${block}\n` }))
  return blocks.length === (plain.match(BEGIN)?.length ?? 0) ? blocks : undefined
}

export function toPem(label: string, der: Buffer): string {
  return `-----BEGIN ${label}-----\n${der.toString('base64').replace(/.{1,64}/g, '$&\n')}-----END ${label}-----\n`
}

/** Detects DER. The first byte is not enough, because the SEQUENCE tag is also the ASCII digit 0. */
export function isDer(bytes: Buffer): boolean {
  return bytes[0] === DER_SEQUENCE && !bytes.includes('-----BEGIN ')
}
