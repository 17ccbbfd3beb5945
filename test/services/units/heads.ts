/** The prefixes of messages to units, encoded independently of the sender. */

export function unitHead(name: string): Uint8Array {
  const bytes = Buffer.from(`..${name}`)
  bytes.writeUInt16LE(bytes.length - 2)
  return bytes
}

export const entityHead = unitHead
