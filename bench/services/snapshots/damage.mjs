// Truncates and corrupts a unit's files at every offset. The newest intact snapshot must be restored.
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { diskSnapshots } from '../../../dist/entries/snapshots.js'
import { isWhole, payloadOf } from './payload.mjs'

const PAYLOAD_BYTES = 40
const owner = (n) => ({ nodeId: 'writer', uid: n.toString(16).padStart(16, '0') })

export async function damageFiles(folder) {
  const result = { damaged: 0, lost: 0, corrupt: 0, faults: 0 }
  let changed = ''
  const onFault = ({ path }) => {
    if (basename(path) !== changed) result.faults += 1
  }
  const store = diskSnapshots(folder, { onFault })
  const first = await store.claim('job', owner(1))
  for (const version of [1, 2]) await first.save(payloadOf(version, PAYLOAD_BYTES))
  const [unit] = readdirSync(folder).filter((name) => name.startsWith('job'))
  const place = join(folder, unit)
  const files = new Map()
  for (const name of readdirSync(place)) files.set(name, readFileSync(join(place, name)))
  for (const [name, whole] of files) {
    // Keep the previous snapshot intact as the fallback.
    if (name.endsWith('.1.snapshot')) continue
    changed = name
    const expected = name.endsWith('.2.snapshot') ? 1 : 2
    for (const damaged of damagesOf(whole)) {
      rmSync(place, { recursive: true })
      mkdirSync(place)
      for (const [other, bytes] of files) writeFileSync(join(place, other), other === name ? damaged : bytes)
      const { snapshot, fence } = await store.claim('job', owner(2))
      result.damaged += 1
      if (snapshot?.version !== expected || fence <= first.fence) result.lost += 1
      if (snapshot !== undefined && !isWhole(snapshot, PAYLOAD_BYTES)) result.corrupt += 1
    }
  }
  await store.close()
  return result
}

/** Yields every truncation, and one flipped bit at every offset. */
function* damagesOf(whole) {
  for (let at = 0; at < whole.length; at += 1) {
    yield whole.subarray(0, at)
    const changed = Buffer.from(whole)
    changed[at] ^= 1 << (at % 8)
    yield changed
  }
}
