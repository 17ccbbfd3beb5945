// Counts each node's TCP sockets per peer, in all states, from /proc. Nodes listen on 127.0.N.1 and up. An
// outgoing socket has the local address 127.0.0.1, so it is attributed to the process that last held it.
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'

const LISTEN = 0x0a
const TIME_WAIT = 0x06

export class Sockets {
  #net
  #pids
  /** Outgoing sockets in the last sample that closed before their owner could be identified. */
  strays = 0
  /** Maps a connection to the node that dialled it. One local port may connect to several addresses. */
  #dialledBy = new Map()

  /** `net`: the N of their addresses. `pids`: those of the nodes, in order. */
  constructor(net, pids) {
    this.#net = net
    this.#pids = pids
  }

  /** Returns each node's total sockets, its maximum to one peer, and those in TIME_WAIT. */
  sample() {
    this.strays = 0
    const counts = this.#pids.map(() => ({ total: 0, timeWait: 0, peers: new Map() }))
    const sockets = readSockets().filter(({ state }) => state !== LISTEN)
    // Read after the socket list, so that every listed socket that is still open has a known owner.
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

  /** The index of the node with this address, or undefined. */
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

/** The targets of a process's descriptors. Empty if it has exited. */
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
  // The kernel may list a socket twice while the table changes.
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

/** A connection's key, from the dialling end to the listening end. */
function connection(from, to) {
  return `${from.port} ${to.ip} ${to.port}`
}
