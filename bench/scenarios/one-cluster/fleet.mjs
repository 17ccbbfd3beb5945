// Supervises node processes, on loopback or in network namespaces. Restarts each 1 s after it exits.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { launchNode } from '../../lib/launch.mjs'

const AGENT = new URL('agent.mjs', import.meta.url)
const RESTART_MS = 1000
/** Shorter overlaps are within the measurement error. */
const OVERLAP_MS = 5

export class Fleet {
  /** `wrap(index, words)` returns the command line that runs `words` on that node's host. */
  constructor(wrap = (_, words) => words) {
    this.wrap = wrap
    this.nodes = []
    this.folder = mkdtempSync(join(tmpdir(), 'skein-one-'))
  }

  start(options, { hasDisk = true } = {}) {
    const node = {
      index: this.nodes.length,
      options,
      hasDisk,
      isWanted: true,
      members: [],
      owned: [],
      told: [],
    }
    this.nodes.push(node)
    this.#run(node)
    return node
  }

  /** Kills the node, and restarts it after `restartMs` if that is given. */
  async crash(node, restartMs) {
    node.isWanted = false
    node.process.kill('SIGKILL')
    await node.ended
    if (restartMs === undefined) return
    await sleep(restartMs)
    node.isWanted = true
    this.#run(node)
  }

  #run(node) {
    const dataDir = node.hasDisk ? { dataDir: join(this.folder, `${node.index}`) } : {}
    const wrap = (words) => this.wrap(node.index, words)
    node.process = launchNode(AGENT, { ...node.options, ...dataDir }, { wrap })
    node.process.on('message', (message) => note(node, message))
    node.ended = node.process.ended.then(async () => {
      node.members = []
      closeOwned(node, Date.now())
      if (!node.isWanted) return
      await sleep(RESTART_MS)
      if (node.isWanted) this.#run(node)
    })
  }

  /** True if each of `nodes` sees exactly these nodes, with the same uids, all up and reachable. */
  isOne(nodes = this.nodes) {
    const listOf = (values) => values.sort().join()
    const [{ members: first }] = nodes
    const uids = listOf(first.map(({ uid }) => uid))
    return (
      listOf(first.map(({ nodeId }) => nodeId)) === listOf(nodes.map(({ options }) => options.nodeId)) &&
      nodes.every(
        ({ members }) =>
          members.every(({ isWell }) => isWell) && listOf(members.map(({ uid }) => uid)) === uids,
      )
    )
  }

  /** How many clusters have been founded so far. */
  get foundings() {
    return this.nodes.flatMap(({ told }) => told).filter(({ type }) => type === 'founded').length
  }

  /** Whether the singleton runs. */
  hasOwner() {
    return this.nodes.some(({ owned }) => owned.some(({ toMs }) => toMs === undefined))
  }

  /** Returns the milliseconds until `holds()` is true, or undefined after `maxMs`. */
  async until(holds, maxMs) {
    const startMs = performance.now()
    while (!holds()) {
      if (performance.now() - startMs > maxMs) return undefined
      await sleep(20)
    }
    return Math.round(performance.now() - startMs)
  }

  /** Pairs of nodes that owned the singleton at one time, and for how long. */
  doubleOwners() {
    const spans = this.nodes.flatMap((node) =>
      node.owned.map((span) => ({ ...span, node: node.options.nodeId, toMs: span.toMs ?? Date.now() })),
    )
    return spans.flatMap((a, i) =>
      spans.slice(i + 1).flatMap((b) => {
        const ms = Math.min(a.toMs, b.toMs) - Math.max(a.fromMs, b.fromMs)
        return a.node !== b.node && ms > OVERLAP_MS ? [{ nodes: [a.node, b.node], ms }] : []
      }),
    )
  }

  kill() {
    for (const node of this.nodes) {
      node.isWanted = false
      node.process.kill('SIGKILL')
    }
  }

  async close() {
    this.kill()
    await Promise.all(this.nodes.map(({ ended }) => ended))
    rmSync(this.folder, { recursive: true, force: true })
  }
}

function note(node, { type, atMs, ...facts }) {
  if (type === 'sees') node.members = facts.members
  else if (type === 'owns') node.owned.push({ fromMs: atMs, fence: facts.fence })
  else if (type === 'rests') closeOwned(node, atMs)
  else node.told.push({ type, atMs, ...facts })
}

function closeOwned(node, atMs) {
  for (const span of node.owned) span.toMs ??= atMs
}
