/** Starts nodes with their own disks, and inspects those disks directly. */
import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import { formatAddress } from '../../../src/base/address.js'
import { keepOldest } from '../../../src/membership/downing/strategies/keep-oldest.js'
import { manual } from '../../../src/membership/downing/strategies/manual.js'
import type { DowningStrategy } from '../../../src/membership/model/downing-strategy.js'
import { joinCluster } from '../../../src/node/join-cluster.js'
import type { SkeinNode } from '../../../src/node/skein-node.js'
import { folderOf, parseSnapshotFile } from '../../../src/services/snapshots/format/file-names.js'
import { readSnapshot } from '../../../src/services/snapshots/format/snapshot-file.js'
import type { SnapshotOwner, SnapshotStore } from '../../../src/services/snapshots/snapshot-store.js'
import { textOf } from './store-contract.js'

export type KeepingNode = SkeinNode & { readonly snapshots: SnapshotStore }

export interface Place {
  readonly nodeId: string
  /** Without it, the node stores no snapshots. */
  readonly dataDir?: string
  readonly downing?: DowningStrategy
  readonly seed?: SkeinNode
  readonly acceptOlderSnapshots?: boolean
  /** All of 127.* are addresses of this machine. */
  readonly host?: string
  readonly port?: number
}

export async function start({ seed, host = '127.0.0.1', port = 0, ...place }: Place): Promise<KeepingNode> {
  const node = await joinCluster({
    name: 'copies',
    listen: `${host}:${port}`,
    // Ports are random, so the age of two nodes decides which is a quorum, and not their address.
    downing: { ...manual(), isEnough: keepOldest({ downIfAlone: false }).isEnough! },
    ...place,
    ...(seed === undefined ? {} : { seeds: [formatAddress(seed.self.address)] }),
  })
  onTestFinished(() => node.close())
  return node as KeepingNode
}

export const ownerOf = ({ self }: SkeinNode): SnapshotOwner => ({ nodeId: self.nodeId, uid: self.uid })

/** Reads the newest snapshot on a disk, without taking the lock. */
export async function stateIn(dataDir: string, unit: string): Promise<string | undefined> {
  const folder = join(dataDir, 'snapshots', folderOf(unit))
  const names = await readdir(folder).catch(() => [])
  const newest = names
    .flatMap((name) => {
      const place = parseSnapshotFile(name)
      return place === undefined ? [] : [{ name, ...place }]
    })
    .sort((a, b) => b.fence - a.fence || b.version - a.version)[0]
  return newest && textOf(await readSnapshot(await readFile(join(folder, newest.name))))
}
