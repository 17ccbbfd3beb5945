/**
 * Stores the members of a node's last cluster, and its seeds, in `last-members.json`. After a restart, the
 * node contacts them before it forms a cluster of its own.
 */
import { readFile, unlink } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { formatAddress, isUid, parseAddress, type UniqueAddress } from '../../base/address.js'
import { systemClock } from '../../base/time/clock.js'
import { DiskWatchdog } from './disk-watchdog.js'
import { makeFolder, syncFolder, writeDurably } from './durable-file.js'
import { type OnFault, reasonOf, WriteMonitor } from './faults.js'

/** Raise this only if a reader of this format would misread a new file. Added fields are ignored. */
const FORMAT = 1

export function membersFileIn(dataDir: string, cluster: string, onFault: OnFault): MembersFile {
  return new MembersFile(join(dataDir, 'last-members.json'), cluster, onFault)
}

interface LastMember extends Pick<UniqueAddress, 'nodeId' | 'address'> {
  readonly isFormer?: boolean
  readonly isSelf?: boolean
  readonly uid?: string
  /** A configured seed, not a member. Its nodeId is empty. */
  readonly isSeed?: boolean
}

export class MembersFile {
  readonly #path: string
  readonly #cluster: string
  readonly #onFault: OnFault
  readonly #monitor: WriteMonitor
  /** The text on disk; undefined if unknown. */
  #written: string | undefined
  /** The text to write. */
  #wanted: string | undefined
  #writing: Promise<void> | undefined

  /** Does no I/O. The first write creates the folder. */
  constructor(path: string, cluster: string, onFault: OnFault) {
    this.#path = path
    this.#cluster = cluster
    this.#onFault = onFault
    this.#monitor = new WriteMonitor(path, onFault)
  }

  /** Never rejects: an unreadable file is reported, and treated as empty. */
  async read(): Promise<readonly LastMember[]> {
    let text: string
    try {
      text = new TextDecoder().decode(await readFile(this.#path))
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') this.#written = NO_MEMBERS
      else {
        this.#reportIgnored(`it cannot be read: ${reasonOf(error)}`)
        this.#monitor.suppressNextReport()
      }
      return []
    }
    const found = membersIn(text, this.#cluster)
    if (typeof found === 'string') {
      this.#reportIgnored(found)
      return []
    }
    this.#written = text
    return found
  }

  /** Writes in the background, coalescing calls while the disk is busy. An empty list deletes the file. */
  write(members: readonly LastMember[]): void {
    this.#wanted = textOf(members, this.#cluster)
    this.catchUp()
  }

  /** Retries a failed write, if any. */
  catchUp(): void {
    const isBehind = this.#wanted !== undefined && this.#wanted !== this.#written
    if (isBehind && this.#writing === undefined) this.#writing = this.#writeAll()
  }

  /** Resolves when pending writes have succeeded, or their failure has been reported, or the disk hangs. */
  async settled(): Promise<void> {
    if (this.#writing === undefined) return
    const writing = this.#writing
    const watchdog = new DiskWatchdog(systemClock, this.#path, this.#onFault)
    await watchdog.run({ isWrite: true }, () => writing).catch(() => {})
  }

  async #writeAll(): Promise<void> {
    while (this.#wanted !== this.#written) {
      const text = this.#wanted!
      try {
        await this.#monitor.over(() => this.#put(text))
        this.#written = text
      } catch {
        // `#monitor` has reported it. The next change or `catchUp` retries.
        if (this.#wanted === text) break
      }
    }
    this.#writing = undefined
  }

  async #put(text: string): Promise<void> {
    const folder = dirname(this.#path)
    if (text !== NO_MEMBERS) {
      await makeFolder(folder)
      return writeDurably(this.#path, [Buffer.from(text)])
    }
    try {
      await unlink(this.#path)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return
      throw error
    }
    await syncFolder(folder)
  }

  #reportIgnored(why: string): void {
    const fault = `${why}. This node starts without remembered members`
    this.#onFault({ path: this.#path, fault, setAside: undefined })
  }
}

/** Stands for an absent file. */
const NO_MEMBERS = ''

function textOf(members: readonly LastMember[], cluster: string): string {
  if (members.length === 0) return NO_MEMBERS
  const entriesOf = (isFormer: boolean) =>
    members
      .filter((member) => member.isSeed !== true && (member.isFormer ?? false) === isFormer)
      .map(({ nodeId, address, uid, isSelf }) => ({ nodeId, address: formatAddress(address), uid, isSelf }))
  // Former members have their own key, so that they do not count as members.
  const former = entriesOf(true)
  const seeds = members.flatMap(({ isSeed, address }) => (isSeed === true ? formatAddress(address) : []))
  const file = {
    format: FORMAT,
    cluster,
    members: entriesOf(false),
    ...(former.length > 0 && { former }),
    ...(seeds.length > 0 && { seeds }),
  }
  return `${JSON.stringify(file, undefined, 2)}\n`
}

/** Parses the file, or returns what is wrong with it. One bad entry invalidates all. */
function membersIn(text: string, cluster: string): readonly LastMember[] | string {
  let file: unknown
  try {
    file = JSON.parse(text)
  } catch {
    return text.trim() === '' ? 'it is empty' : 'it is damaged'
  }
  if (!isObject(file)) return 'it is damaged'
  if (file['format'] !== FORMAT) return 'it has a format that this release does not know'
  if (file['cluster'] !== cluster) return `it belongs to another cluster, ${JSON.stringify(file['cluster'])}`
  const { members, former = [], seeds = [] } = file
  if (!Array.isArray(members) || !Array.isArray(former) || !Array.isArray(seeds)) return 'it is damaged'
  const formerMembers = former.map(memberOf).map((member) => member && { ...member, isFormer: true })
  const seedEntries = seeds
    .map((address) => memberOf({ nodeId: '', address }))
    .map((seed) => seed && { ...seed, isSeed: true })
  const read = [...members.map(memberOf), ...formerMembers, ...seedEntries]
  return read.every((member) => member !== undefined) ? read : 'it is damaged'
}

function memberOf(member: unknown): LastMember | undefined {
  if (!isObject(member)) return undefined
  const { nodeId, address: text, uid, isSelf } = member
  const address = typeof text === 'string' ? parseAddress(text) : undefined
  if (typeof nodeId !== 'string' || address === undefined) return undefined
  return { nodeId, address, ...(isUid(uid) && { uid }), ...(isSelf === true && { isSelf }) }
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}
