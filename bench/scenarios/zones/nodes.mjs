// The node processes of one run, each with its own data directory.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { launchNode, remote, terminate } from '../../lib/launch.mjs'

const NODE = new URL('node.mjs', import.meta.url)

export class Nodes {
  all = []
  #folder = mkdtempSync(join(tmpdir(), 'skein-zones-'))

  /** `wrap(words)` returns the command line that runs `words` on the node's host. */
  start(options, wrap = (words) => words) {
    const dataDir = join(this.#folder, options.nodeId)
    const child = remote(launchNode(NODE, { ...options, dataDir }, { wrap }))
    const node = {
      ...options,
      events: [],
      joined: child.ready,
      call: child.call,
      /** Kills the process and deletes its data. */
      async destroy() {
        await terminate(child)
        rmSync(dataDir, { recursive: true, force: true })
      },
    }
    child.on('message', ({ event }) => event && node.events.push(event))
    this.all.push(node)
    return node
  }

  /**
   * Returns the milliseconds until every node sees all members up and reachable, or undefined after `maxMs`.
   */
  async whole(maxMs) {
    const startMs = performance.now()
    await Promise.all(this.all.map(({ joined }) => joined))
    while (performance.now() - startMs < maxMs) {
      const counts = await Promise.all(this.all.map((node) => node.call('up')))
      if (counts.every((count) => count === this.all.length)) return Math.round(performance.now() - startMs)
      await sleep(100)
    }
    return undefined
  }

  /** Waits until all nodes are up and no event has occurred for 2 s. */
  async settle() {
    if ((await this.whole(90_000)) === undefined) throw new Error('the nodes do not form a cluster')
    const lastMs = () => Math.max(...this.all.flatMap(({ events }) => events.map(({ atMs }) => atMs)))
    for (let turn = 0; turn < 300 && (turn < 10 || Date.now() < lastMs() + 2000); turn += 1) await sleep(200)
  }

  /** Summarizes the nodes' failure events, to explain a failed run. */
  troubles() {
    const told = this.all.flatMap(({ nodeId, events }) =>
      events.flatMap(({ type, error = '' }) =>
        /^(rejoin|unitFailed|snapshot)/.test(type) ? `${nodeId} ${type} ${error}` : [],
      ),
    )
    return [...new Set(told)].slice(0, 20).join(', ')
  }

  async close() {
    await Promise.all(this.all.map((node) => node.destroy()))
    rmSync(this.#folder, { recursive: true, force: true })
  }
}
