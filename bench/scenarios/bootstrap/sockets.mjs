// Who has how many TCP sockets to whom, in every state, as the kernel lists them. Nodes are told apart by their addresses, 127.0.N.1
// and up. A socket that was dialled has 127.0.0.1 as its own: it belongs to the process that holds it, and once closed to the
// one that held its port before.
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'

const LISTEN = 0x0a
const TIME_WAIT = 0x06

export class Sockets {
  #net
  #pids
  /** Sockets of the last sample that somebody dialled, nobody knows who: their connections were too short to be seen open. */
  strays = 0
  /** Nodes, by connection: one port may lead to several addresses. */
  #dialledBy = new Map()

  /** `net`: the N of their addresses. `pids`: those of the nodes, in order. */
  constructor(net, pids) {
    this.#net = net
    this.#pids = pids
  }

  /** For each node: sockets in all, to each peer at most, and in TIME_WAIT. */
  sample() {
    this.strays = 0
    const counts = this.#pids.map(() => ({ total: 0, timeWait: 0, peers: new Map() }))
    const sockets = readSockets().filter(({ state }) => state !== LISTEN)
    // Asked afterwards, so that every socket on the list that is still open has its holder.
    const holders = this.#holders()
    for (const { local, remote, inode } of sockets)
      if (this.#numberOf(local) === undefined && holders.has(inode))
        this.#dialledBy.set(connection(local, remote), holders.get(inode))
    for (const { local, remote, state } of sockets) {
      const [accepted, led] = [this.#numberOf(local), this.#numberOf(remote)]
      if (accepted === undefined && led === undefined) continue
      const key = accepted === undefined ? connection(local, remote) : connection(remote, local)
      const dialler = this.#dialledBy.get(key)
      const count = counts[accepted ?? dialler]
      if (count === undefined) {
        this.strays += 1
        continue
      }
      const peer = accepted === undefined ? led : (dialler ?? key)
      count.total += 1
      if (state === TIME_WAIT) count.timeWait += 1
      count.peers.set(peer, (count.peers.get(peer) ?? 0) + 1)
    }
    return counts.map(({ total, timeWait, peers }) => ({
      total,
      timeWait,
      perPeerMax: Math.max(0, ...peers.values()),
    }))
  }

  /** Of the node that listens there; undefined for 127.0.0.1 and whatever is not ours. */
  #numberOf({ ip }) {
    return (ip & 0xffffff) === ((this.#net << 16) | 0x7f) ? (ip >>> 24) - 1 : undefined
  }

  #holders() {
    const holders = new Map()
    for (const [node, pid] of this.#pids.entries())
      for (const link of linksOf(pid)) {
        const inode = /^socket:\[(\d+)\]$/.exec(link)?.[1]
        if (inode !== undefined) holders.set(inode, node)
      }
    return holders
  }
}

/** None for a process that has ended. */
function linksOf(pid) {
  const folder = `/proc/${pid}/fd`
  try {
    return readdirSync(folder).flatMap((fd) => {
      try {
        return [readlinkSync(`${folder}/${fd}`)]
      } catch {
        return []
      }
    })
  } catch {
    return []
  }
}

function readSockets() {
  const lines = readFileSync('/proc/net/tcp', 'latin1').trim().split('\n').slice(1)
  // The kernel lists some twice when others come and go meanwhile.
  const sockets = new Map()
  for (const line of lines) {
    const [, local, remote, state, , , , , , inode] = line.trim().split(/\s+/)
    sockets.set(`${local} ${remote}`, {
      local: ipOf(local),
      remote: ipOf(remote),
      state: Number.parseInt(state, 16),
      inode,
    })
  }
  return [...sockets.values()]
}

/** `0100007F:1CBB`: the address in the byte order of the machine. */
function ipOf(text) {
  const [ip, port] = text.split(':')
  return { ip: Number.parseInt(ip, 16), port: Number.parseInt(port, 16) }
}

/** From who dialled to who listens. */
function connection(from, to) {
  return `${from.port} ${to.ip} ${to.port}`
}
