// The auction's processes, behind a load balancer that resends a bid if its process exits or is paused.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { launchNode, remote } from '../../lib/launch.mjs'

const HOUSE = new URL('house.mjs', import.meta.url)

export class Houses {
  /** Every start of a lot, on any node. */
  made = []
  /** Every response to a bid, including late ones to bids that were resent. */
  accepted = []
  #root = mkdtempSync(join(tmpdir(), 'skein-auction-'))
  #children = new Map()
  #serving = new Set()
  #open = new Map()
  #sent = 0

  /** `addresses` maps nodeIds to listen addresses. */
  constructor(addresses, options) {
    this.addresses = addresses
    this.options = options
    process.on('exit', () => {
      rmSync(this.#root, { recursive: true, force: true, maxRetries: 5 })
    })
  }

  async start(nodeId, appVersion) {
    const own = { nodeId, appVersion, listen: this.addresses[nodeId], dataDir: join(this.#root, nodeId) }
    const child = remote(launchNode(HOUSE, { ...this.options, ...own }))
    this.#children.set(nodeId, child)
    child.on('message', ({ made }) => made && this.made.push(made))
    await child.ready
    this.#serving.add(nodeId)
  }

  async end(nodeId, signal) {
    this.takeOut(nodeId, signal)
    const code = await this.#children.get(nodeId).ended
    if (signal === 'SIGTERM' && code !== 0)
      throw new Error(`${nodeId} did not leave gracefully: exit code ${code}`)
  }

  takeOut(nodeId, signal) {
    this.#serving.delete(nodeId)
    this.#children.get(nodeId).kill(signal)
    for (const call of [...this.#open.values()]) {
      if (call.nodeId !== nodeId || call.isMoved) continue
      call.isMoved = true
      call.resolve(this.ask(call.lot, call.bid))
    }
  }

  resume(nodeId) {
    this.#children.get(nodeId).kill('SIGCONT')
    this.#serving.add(nodeId)
  }

  /** Resolves with `{ answer }` or `{ error }`. */
  ask(lot, bid) {
    const id = ++this.#sent
    const nodeId = [...this.#serving][id % this.#serving.size]
    const onFailure = (error) => this.#open.get(id).isMoved || this.#onReply(id, { error: error.message })
    this.#children
      .get(nodeId)
      .call('placeBid', { lot, bid })
      .then((reply) => this.#onReply(id, reply), onFailure)
    return new Promise((resolve) => this.#open.set(id, { nodeId, lot, bid, resolve }))
  }

  #onReply(id, { answer, error }) {
    const { lot, bid, resolve } = this.#open.get(id)
    this.#open.delete(id)
    if (answer !== undefined && bid !== undefined)
      this.accepted.push({ lot, bid, ...answer, heardMs: nowMs() })
    resolve({ answer, error })
  }
}

/** A monotonic clock that all processes of a host share. */
export function nowMs() {
  return Number(process.hrtime.bigint()) / 1e6
}
