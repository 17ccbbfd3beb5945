// Runs one serf agent, reads its log and talks to its control socket.
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createConnection } from 'node:net'
import { createInterface } from 'node:readline'
import { cpuUsOf } from '../../lib/cpu.mjs'
import { launch } from '../../lib/launch.mjs'

/** Delay before retrying a rejected join. Shorter than that of serf's --retry-join. */
const REJOIN_AFTER_MS = 1000

export class SerfAgent {
  #process
  #controlAt
  #control
  #requests = 0
  #seeds = []
  #hasJoined = false
  #hear

  /** `hear` is called with each line that the agent logs. */
  constructor({ nodeId, listen }, { profile, controlPort }, hear) {
    this.nodeId = nodeId
    this.address = listen
    this.#hear = hear
    const [host] = listen.split(':')
    this.#controlAt = { host, port: controlPort }
    const args = ['agent', '-node', nodeId, '-bind', listen, '-rpc-addr', `${host}:${controlPort}`]
    // The kernel kills the child if this process dies.
    const words = ['--pdeathsig', 'KILL', 'serf', ...args, '-profile', profile]
    this.#process = launch(['setpriv', ...words], { stdio: ['ignore', 'pipe', 'pipe'] })
    this.ready = new Promise((resolve, reject) => {
      this.#process.once('exit', (code) => reject(new Error(`${nodeId} ended with ${code}`)))
      const take = (line) => {
        if (line.includes('agent: Serf agent starting')) resolve()
        this.#take(line)
      }
      for (const stream of [this.#process.stdout, this.#process.stderr])
        createInterface({ input: stream }).on('line', take)
    })
  }

  /** Opens the control socket, so that a join is one packet. */
  async connect() {
    this.#control = createConnection(this.#controlAt)
    await once(this.#control, 'connect')
    // The socket fails when the agent is killed.
    this.#control.on('error', () => {}).resume()
    this.#request('handshake', { Version: 1 })
  }

  join(seeds) {
    this.#seeds = seeds.filter((seed) => seed !== this.address)
    this.#request('join', { Existing: this.#seeds, Replay: false })
  }

  signal(signal) {
    this.#process.kill(signal)
  }

  cpuMs() {
    return cpuUsOf(this.#process.pid) / 1000
  }

  rssKiB() {
    return Number(/^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${this.#process.pid}/status`, 'latin1'))[1])
  }

  #take(line) {
    if (line.includes('agent: joined: ')) this.#hasJoined = true
    else if (line.includes('agent: error joining: ') && !this.#hasJoined)
      setTimeout(() => this.join(this.#seeds), REJOIN_AFTER_MS)
    this.#hear(line)
  }

  #request(Command, body) {
    this.#control.write(Buffer.concat([pack({ Command, Seq: this.#requests++ }), pack(body)]))
  }
}

/** A subset of MessagePack: strings under 32 bytes, integers under 128, collections of up to 15 items. */
export function pack(value) {
  if (typeof value === 'boolean') return Buffer.from([value ? 0xc3 : 0xc2])
  if (typeof value === 'number') return Buffer.from([value])
  if (typeof value === 'string')
    return Buffer.concat([Buffer.from([0xa0 | Buffer.byteLength(value)]), Buffer.from(value)])
  if (Array.isArray(value)) return Buffer.concat([Buffer.from([0x90 | value.length]), ...value.map(pack)])
  const entries = Object.entries(value)
  return Buffer.concat([Buffer.from([0x80 | entries.length]), ...entries.flat().map(pack)])
}
