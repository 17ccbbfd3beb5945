// The node processes of one run, each with its own data directory.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'

const NODE = fileURLToPath(new URL('node.mjs', import.meta.url))

export class Nodes {
  all = []
  #folder = mkdtempSync(join(tmpdir(), 'skein-zones-'))

  /** `wrap(words)` returns the command line that runs `words` on the node's host. */
  start(options, wrap = (words) => words) {
    const dataDir = join(this.#folder, options.nodeId)
    const [command, ...args] = wrap([process.execPath, NODE, JSON.stringify({ ...options, dataDir })])
    const child = spawn(command, args, { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] })
    const waiting = new Map()
    const answerTo = (id) => new Promise((resolve, reject) => waiting.set(id, { resolve, reject }))
    const ended = once(child, 'exit')
    let lastId = 0
    const node = {
      ...options,
      events: [],
      joined: answerTo(0),
      order(order, given) {
        lastId += 1
        child.send({ id: lastId, order, ...given })
        return answerTo(lastId)
      },
      /** Kills the process and deletes its data. */
      async destroy() {
        waiting.clear()
        child.kill('SIGKILL')
        await ended
        rmSync(dataDir, { recursive: true, force: true })
      },
    }
    child.on('message', ({ event, id, answer, error }) => {
      if (event !== undefined) node.events.push(event)
      else if (error === undefined) waiting.get(id)?.resolve(answer)
      else waiting.get(id)?.reject(new Error(error))
      waiting.delete(id)
    })
    void ended.then(() => {
      for (const { reject } of waiting.values()) reject(new Error(`${options.nodeId} has ended`))
    })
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
      const counts = await Promise.all(this.all.map((node) => node.order('up')))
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
