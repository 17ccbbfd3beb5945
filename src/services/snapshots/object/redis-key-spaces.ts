/**
 * Chooses between a unit's keys with and without the `keyPrefix` of a `redis` client, which 0.4.0 and older
 * ignore. A unit that such a release has claimed stays at its bare keys. Safety: owners fence each
 * other only at the same keys, so the first claim records the choice with a conditional write.
 */
import { errorText } from '../../../base/errors.js'
import { storageError } from '../../storage/faults.js'
import { checkUnit } from '../fenced-store.js'
import { folderOf } from '../format/file-names.js'
import { type Claimant, claimantOf } from '../model/claimant.js'
import type { SnapshotStore } from '../snapshot-store.js'
import { recordKeyOf } from './object-backend.js'
import type { ObjectStore } from './object-store.js'
import { decodeShared } from './stored-record.js'

interface KeySpace {
  readonly store: SnapshotStore
  readonly objects: ObjectStore
}

/** `prefix` is the store's own, which both key spaces have. */
export function keySpaceStore(bare: KeySpace, prefixed: KeySpace, prefix: string): SnapshotStore {
  const choiceKey = (unit: string) => `${prefix}${folderOf(unit)}/key-space`

  async function recordedChoice(unit: string): Promise<KeySpace | undefined> {
    const choice = await prefixed.objects.get(choiceKey(unit))
    return choice && (Buffer.from(choice.bytes).toString() === 'bare' ? bare : prefixed)
  }

  /** Without `isToClaim`, it writes nothing. */
  async function choose(unit: string, isToClaim: boolean, claimant?: Claimant): Promise<KeySpace> {
    const key = recordKeyOf(prefix, unit)
    const hasPrefixed = (await prefixed.objects.get(key)) !== undefined
    // This read comes first, because a concurrent claim records its choice before it names its cluster.
    const found = await bare.objects.get(key).catch(denial)
    const recorded = hasPrefixed ? prefixed : await recordedChoice(unit)
    if (found === 'denied') return recorded ?? prefixed
    const cluster = found && decodeShared(found.bytes)?.record.claim?.cluster
    const isBare = found !== undefined && cluster === undefined
    if (recorded === prefixed && isBare)
      claimant?.warn(
        'twoStates',
        `unit ${unit} uses its state under the client's keyPrefix, and ignores the state that an earlier release has stored at ${key}. Unless that belongs to another cluster, stop all nodes and keep one of the two under the keyPrefix`,
      )
    if (recorded !== undefined) return recorded
    if (claimant !== undefined && cluster === claimant.cluster)
      claimant.warn(
        'twoStates',
        `unit ${unit} starts without state under the client's keyPrefix, and ignores the state that a cluster of the same name has stored at ${key}. If that state is this cluster's, stop it and copy the keys`,
      )
    const choice = isBare ? bare : prefixed
    if (!isToClaim) return choice
    await prefixed.objects.put(choiceKey(unit), Buffer.from(isBare ? 'bare' : 'prefixed'), {
      ifNoneMatch: '*',
    })
    return (await recordedChoice(unit)) ?? choice
  }

  const fail = (error: unknown): never => {
    throw storageError(
      `a request to the snapshot store for ${prefix}* failed; earlier snapshots are intact`,
      error,
    )
  }
  return {
    async claim(unit, owner, fence) {
      const claimant = claimantOf(owner)
      const choice = await choose(checkUnit(unit, 'unit'), true, claimant).catch(fail)
      if (choice === bare)
        claimant?.warn(
          'unprefixedKeys',
          `the client's keyPrefix does not apply to unit ${unit}, because an earlier release ignored it. To apply it, stop all nodes, and rename the keys ${prefix}* to start with it`,
        )
      return choice.store.claim(unit, owner, fence)
    },
    history: async (unit, reader) =>
      (await choose(checkUnit(unit, 'unit'), false).catch(fail)).store.history(unit, reader),
    async close() {
      await Promise.all([bare.store.close(), prefixed.store.close()])
    },
  }
}

/** An ACL may confine the client to its prefix. An earlier release has then stored nothing. */
function denial(error: unknown): 'denied' {
  if (!errorText(error).includes('NOPERM')) throw error
  return 'denied'
}
