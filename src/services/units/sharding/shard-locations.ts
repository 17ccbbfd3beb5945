/** Tells clients, which have no directory, the records that locate the shards of one name. */
import type { ServiceCluster } from '../../../cluster/service-runtime.js'
import type { DirectoryRecord } from '../../directory/directory.js'
import type { LiveDirectory } from '../../directory/live-directory.js'
import { SHARD_SIGN, shardOf } from '../allocation/offer.js'
import { FAILURE_PREFIX } from '../delivery/failures.js'
import { UNIT_PREFIX } from '../delivery/locate.js'
import { UNIT_LIMITS } from '../limits.js'
import { recordedShardCount, SHARD_COUNT_PREFIX } from './shard-count.js'

/** The request is the name. The response is a JSON array of `[key, value, version]`. */
export const LOCATIONS_TOPIC = 'skein:shards'

export function serveShardLocations(cluster: ServiceCluster, directory: LiveDirectory): void {
  cluster.handle(LOCATIONS_TOPIC, (bytes) => {
    const name = Buffer.from(bytes).toString()
    const records = [UNIT_PREFIX, FAILURE_PREFIX]
      .flatMap((prefix) => directory.list(prefix + name + SHARD_SIGN))
      .concat(directory.get(SHARD_COUNT_PREFIX + name) ?? [])
    // A client repeats its request while a call waits, so the next response has the result.
    const names = bytes.length <= UNIT_LIMITS.nameBytesMax ? [name] : []
    directory.lookUp(() => names.splice(0).flatMap((one) => broadcastKeysOf(directory, one)))
    return JSON.stringify(records.map(({ key, value, version }) => [key, value, version]))
  })
}

function broadcastKeysOf(directory: LiveDirectory, name: string): readonly string[] {
  const length = recordedShardCount(directory, name) ?? 0
  return [SHARD_COUNT_PREFIX + name, ...Array.from({ length }, (_, i) => UNIT_PREFIX + shardOf(name, i))]
}

/** Throws if the response is malformed. */
export function readShardLocations(bytes: Uint8Array): readonly DirectoryRecord[] {
  const rows = JSON.parse(Buffer.from(bytes).toString()) as [unknown, DirectoryRecord['value'], unknown][]
  return rows.map(([key, value, version]) => ({
    key: String(key),
    value,
    version: Number(version),
    author: '',
  }))
}
