// Deterministic payloads, so that a restored snapshot can be verified from its version.
export function payloadOf(version, bytes) {
  const payload = Buffer.alloc(bytes)
  let state = version * 2_654_435_761
  for (let at = 0; at < bytes; at += 1) {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0
    payload[at] = state >>> 24
  }
  return payload
}

/** From 1 byte to 200 KB, determined by the version. */
export const lengthOf = (version) => 1 + ((version * 7919) % 200_000)

export function isWhole(snapshot, length = lengthOf(snapshot.version)) {
  return Buffer.compare(snapshot.bytes, payloadOf(snapshot.version, length)) === 0
}
