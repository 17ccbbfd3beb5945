/** Tells clients, which have no directory, the records that locate the shards of one name. */
import type { ServiceCluster } from '../../../cluster/service-runtime.js'
import type { Directory, DirectoryRecord } from '../../directory/directory.js'
import { SHARD_SIGN } from '../allocation/offer.js'
import { FAILURE_PREFIX } from '../delivery/failures.js'
import { UNIT_PREFIX } from '../delivery/locate.js'
import { SHARD_COUNT_PREFIX } from './shard-count.js'

/** The request is the name. The response is a JSON array of `[key, value, version]`. */
export const LOCATIONS_TOPIC = 'skein:shards'

export function serveShardLocations(cluster: ServiceCluster, directory: Directory): void {
  cluster.handle(LOCATIONS_TOPIC, (bytes) => {
    const name = Buffer.from(bytes).toString()
    const records = [UNIT_PREFIX, FAILURE_PREFIX]
      .flatMap((prefix) => directory.list(prefix + name + SHARD_SIGN))
      .concat(directory.get(SHARD_COUNT_PREFIX + name) ?? [])
    return JSON.stringify(records.map(({ key, value, version }) => [key, value, version]))
  })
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
