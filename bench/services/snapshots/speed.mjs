// Compares the time to write a snapshot as a file and as a LevelDB value.
import { join } from 'node:path'
import { performance } from 'node:perf_hooks'
import { ClassicLevel } from 'classic-level'
import { diskSnapshots } from '../../../dist/entries/snapshots.js'
import { median } from '../../lib/statistics.mjs'
import { payloadOf } from './payload.mjs'

const SIZES = { '1KB': [1e3, 100], '1MB': [1e6, 20], '100MB': [1e8, 3] }

/** Medians, in milliseconds. */
export async function measureSpeed(folder) {
  const store = diskSnapshots(join(folder, 'files'))
  const level = new ClassicLevel(join(folder, 'level'), { valueEncoding: 'view', compression: false })
  const claim = await store.claim('job', { nodeId: 'writer', uid: '0000000000000001' })
  const result = {}
  for (const [name, [bytes, runs]] of Object.entries(SIZES)) {
    const payload = payloadOf(1, bytes)
    result[`${name}FileMs`] = await medianMs(runs, () => claim.save(payload))
    result[`${name}LevelMs`] = await medianMs(runs, () => level.put('job', payload, { sync: true }))
  }
  await store.close()
  await level.close()
  return result
}

async function medianMs(runs, task) {
  const times = []
  for (let run = 0; run < runs; run += 1) {
    const startedAt = performance.now()
    await task()
    times.push(performance.now() - startedAt)
  }
  return Number(median(times).toFixed(2))
}
