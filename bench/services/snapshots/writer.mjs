// Restores a unit, reports the result, and saves snapshots until it is killed. Output is synchronous, so each
// line was true before the kill.
import { writeSync } from 'node:fs'
import { diskSnapshots } from '../../../dist/entries/snapshots.js'
import { isWhole, lengthOf, payloadOf } from './payload.mjs'

const [folder, incarnation] = process.argv.slice(2)
const say = (...words) => writeSync(1, `${words.join(' ')}\n`)
const store = diskSnapshots(folder, { onFault: ({ path }) => say('fault', path) })
const uid = Number(incarnation).toString(16).padStart(16, '0')
const claim = await store.claim('job', { nodeId: 'writer', uid })
const { snapshot } = claim
say('restored', snapshot?.version ?? 0, snapshot === undefined || isWhole(snapshot), claim.fence)
for (let version = (snapshot?.version ?? 0) + 1; ; version += 1)
  say('saved', await claim.save(payloadOf(version, lengthOf(version))))
