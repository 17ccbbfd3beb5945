/** Encodes any value, valid or not, with the keys that allocation messages have on the wire. */
const WIRE_KEYS = new Map([
  ['coordinator', 'keeper'],
  ['assignmentNumbers', 'gifts'],
  ['mismatched', 'unlike'],
])

export function wireJson(value: unknown): Uint8Array {
  const json = JSON.stringify(value) ?? ''
  return Buffer.from(json.replace(/"(\w+)":/g, (_, key) => `"${WIRE_KEYS.get(key) ?? key}":`))
}
