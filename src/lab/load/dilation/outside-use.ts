/** Notices when the program gives work to anything outside its event loop, which dilation makes look faster. */
import childProcess from 'node:child_process'
import { subscribe } from 'node:diagnostics_channel'
import { syncBuiltinESMExports } from 'node:module'
import { Socket } from 'node:net'
import { Connector } from '../../../transport/net/connector.js'
import { PATH_PREFIX } from '../../../transport/unix/rendezvous.js'

type Listener = (what: string) => void

/** Must be called before the program is loaded, and only once in a process. */
export function watchOutsideUse(onUse: Listener): void {
  watchConnections(onUse)
  subscribe('udp.socket', () => onUse('a UDP socket'))
  process.on('worker', () => onUse('a worker thread'))
  // The command is not reported, because it may contain a secret.
  const onChild = () => onUse('a child process')
  subscribe('child_process', onChild)
  for (const name of ['spawnSync', 'execSync', 'execFileSync']) beforeCalls(childProcess, name, onChild)
  syncBuiltinESMExports()
}

/** The diagnostics channel for TCP misses `new Socket().connect()`, which many database drivers use. */
function watchConnections(onUse: Listener): void {
  let isDiallingPeer = false
  const tryNext = Connector.prototype['tryNext']
  Connector.prototype['tryNext'] = function () {
    isDiallingPeer = true
    try {
      tryNext.call(this)
    } finally {
      isDiallingPeer = false
    }
  }
  beforeCalls(Socket.prototype, 'connect', (args) => {
    // `net.connect` passes its arguments as one array.
    const target = targetOf(args.flat())
    if (!isDiallingPeer && !target.startsWith(PATH_PREFIX)) onUse(`a socket to ${target}`)
  })
}

function targetOf([first, second]: readonly unknown[]): string {
  if (typeof first === 'object' && first !== null) {
    const { path, host, port } = first as Record<string, unknown>
    return targetOf([path || port, host])
  }
  if (Number.isNaN(Number(first))) return String(first)
  return `${typeof second === 'string' ? second : 'localhost'}:${first}`
}

function beforeCalls(owner: object, name: string, onCall: (args: readonly unknown[]) => void): void {
  const original = Reflect.get(owner, name)
  Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
    onCall(args)
    return original.apply(this, args)
  })
}
