/** Concatenates a header and a payload into memory from Node's Buffer pool. */
export function framed(head: Uint8Array, payload: Uint8Array): Uint8Array {
  const frame = Buffer.allocUnsafe(head.length + payload.length)
  frame.set(head)
  frame.set(payload, head.length)
  return frame
}
