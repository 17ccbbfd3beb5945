/**
 * The processes of the soak test. Workers `a` and `b` run from start to end, and are measured. Worker `c` and the
 * process of the visitors are killed from time to time. `c` starts first, so its first kill moves the coordinator.
 * The `archive` is a cluster of one node, which is measured too.
 */
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { formatAddress } from '../../../src/base/address.js'
import { reserveAddress } from '../../support/ports.js'
import { waitFor } from '../../support/wait.js'
import { Child, type Progress } from './child.js'
import type { Form } from './forms.js'
import { STATE } from './forms.js'
import type { Measure, Reading } from './measures.js'

const WORKERS = ['c', 'a', 'b'] as const
type Worker = (typeof WORKERS)[number]
type Name = Worker | 'visitors' | 'archive'
const SURVIVORS = ['a', 'b'] as const
/** One durable session has a sender that is killed, one has such a receiver, and one has neither. */
const SESSION_TO = { a: 'b', b: 'c', c: 'a' } as const
const POLL = { intervalMs: 100 }

export class SoakCluster {
  #progress: Progress = {}
  readonly #children = {} as Record<Name, Child>
  readonly #addresses = {} as Record<Worker, string>
  /** The last job that each worker has stored in its durable session. */
  readonly #storedJobs = { a: 0, b: 0, c: 0 }

  constructor(
    private readonly form: Form,
    private readonly folder: string,
    private readonly build: string,
  ) {}

  get logs(): string {
    return Object.values(this.#children)
      .map(({ log }) => log)
      .join('\n')
  }

  async start(): Promise<void> {
    for (const name of WORKERS) this.#addresses[name] = formatAddress(await reserveAddress())
    await Promise.all([
      ...WORKERS.map((name) => this.#startWorker(name)),
      this.#startVisitors(),
      this.#startArchive(),
    ])
    await this.#untilOnlyWorkers()
  }

  async stop(): Promise<void> {
    await Promise.all(Object.values(this.#children).map((child) => child.kill()))
  }

  /** Runs one round of all traffic. The kills, if any, interrupt it. */
  async round(spreadMs: number, hasKills: boolean): Promise<void> {
    const { saves, archiveSaves, serviceCalls, visits } = this.form
    const work = WORKERS.map(async (name) => {
      const stored = await this.#children[name].call<number | undefined>('work', {
        saves,
        serviceCalls,
        spreadMs,
      })
      this.#storedJobs[name] = Math.max(this.#storedJobs[name], stored ?? 0)
    })
    work.push(this.#children.archive.call('work', { saves: archiveSaves, spreadMs }))
    await Promise.all([...work, hasKills ? this.#kill() : this.#children.visitors.call('visit', visits)])
    await this.#untilOnlyWorkers()
  }

  /** Returns the operations that were completed since the last call. */
  takeProgress(): Progress {
    const progress = this.#progress
    this.#progress = {}
    return progress
  }

  async measure(): Promise<Reading[]> {
    const ofProcesses = [...SURVIVORS, 'archive' as const].map(async (node) => {
      const values = await this.#children[node].call<Record<Measure, number>>('measure')
      return Object.entries(values).map(([measure, value]) => ({ node, measure: measure as Measure, value }))
    })
    const ofFolders = [...WORKERS, 'archive'].map(
      (node): Reading => ({ node, measure: 'folder', value: bytesIn(join(this.folder, node)) }),
    )
    return [...ofFolders, ...(await Promise.all(ofProcesses)).flat()]
  }

  /** Rejects unless every acknowledged document, alarm and job has taken effect. */
  async checkWrites(): Promise<void> {
    const { a } = this.#children
    await a.call('checkDocuments')
    await waitFor(() => a.call<boolean>('haveAlarmsFired'), { ...POLL, what: 'every alarm has fired' })
    for (const sender of WORKERS) {
      const receiver = this.#children[SESSION_TO[sender]]
      const stored = this.#storedJobs[sender]
      await waitFor(async () => (await receiver.call<number>('lastJobOf', sender)) >= stored, {
        ...POLL,
        what: `job ${stored} of ${sender} has arrived`,
      })
    }
  }

  async #kill(): Promise<void> {
    const { a, c, visitors } = this.#children
    await c.kill()
    await this.#startWorker('c')
    const uid = await visitors.call<string>('stay')
    await visitors.kill()
    await Promise.all([a.call('down', uid), this.#startVisitors()])
  }

  #startWorker(nodeId: Worker): Promise<unknown> {
    return this.#start(nodeId, 'worker.mjs', {
      ...STATE,
      nodeId,
      listen: this.#addresses[nodeId],
      dataDir: join(this.folder, nodeId),
      sessionTo: SESSION_TO[nodeId],
      // One writer knows what each entity must contain.
      writes: nodeId === 'a',
    })
  }

  async #startArchive(): Promise<unknown> {
    const listen = formatAddress(await reserveAddress())
    return this.#start('archive', 'archive.mjs', { ...STATE, listen, dataDir: join(this.folder, 'archive') })
  }

  #startVisitors(): Promise<unknown> {
    const hosts = SURVIVORS.map((nodeId) => ({ nodeId, address: this.#addresses[nodeId] }))
    return this.#start('visitors', 'visitors.mjs', { hosts })
  }

  #start(name: Name, program: string, own: object): Promise<unknown> {
    const seeds = WORKERS.map((worker) => this.#addresses[worker])
    const settings = { ...own, seeds, build: this.build, retentionMs: this.form.retentionMs }
    this.#children[name] = new Child(name, program, settings, (progress) => {
      for (const [kind, count] of Object.entries(progress))
        this.#progress[kind] = (this.#progress[kind] ?? 0) + count
    })
    return this.#children[name].ready
  }

  async #untilOnlyWorkers(): Promise<void> {
    for (const name of WORKERS) {
      const hasOnlyWorkers = async () => {
        const members = await this.#children[name].call<{ status: string }[]>('members')
        return members.length === WORKERS.length && members.every(({ status }) => status === 'up')
      }
      await waitFor(hasOnlyWorkers, { ...POLL, what: `${name} has only the workers as members` })
    }
  }
}

/** The node deletes files meanwhile, and those count as empty. */
function bytesIn(path: string): number {
  try {
    const found = statSync(path)
    if (!found.isDirectory()) return found.size
    return readdirSync(path).reduce((sum, name) => sum + bytesIn(join(path, name)), 0)
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0
    throw error
  }
}
