/** A TCP proxy on the in-memory network. As real ones do, it accepts a connection before it has reached a backend. */
import type { Address } from '../../../src/base/address.js'
import type { MemoryHost } from '../../../src/transport/memory/memory-host.js'
import type { MemoryNetwork } from '../../../src/transport/memory/memory-network.js'
import type { MemoryStream, StreamHandler } from '../../../src/transport/memory/memory-stream.js'
import { addressOf, type World } from '../../messaging/instances/world.js'

export class TcpProxy {
  readonly address: Address
  /** Without a route, it swallows what it accepts. */
  hasRoute = true
  readonly #network: MemoryNetwork
  readonly #host: MemoryHost

  constructor(
    world: World,
    name: string,
    private readonly chooseBackend: () => Address,
  ) {
    this.address = addressOf(name)
    this.#network = world.network as unknown as MemoryNetwork
    this.#host = this.#network.addHost(this.address, (outer) => this.#accept(outer))
  }

  /** Loses the route, and with it the data in transit. The open connections close or stay silent. */
  loseRoute(closes: boolean): void {
    this.hasRoute = false
    for (const stream of this.#host.openStreams) {
      if (closes) stream.destroy()
      else stream.handler = swallow(stream)
    }
  }

  #accept(outer: MemoryStream): void {
    outer.handler = swallow(outer)
    if (!this.hasRoute) return
    outer.setReading(false)
    const inner = this.#network.connect(this.#host, this.chooseBackend(), {
      ...forwardTo(outer),
      onRefused: () => outer.destroy(),
      onOpened: () => {
        outer.handler = forwardTo(inner)
        outer.setReading(true)
      },
    })
  }
}

const ignore = () => {}

function swallow(stream: MemoryStream): StreamHandler {
  return {
    onOpened: ignore,
    onData: ignore,
    onEnded: () => stream.destroy(),
    onClosed: ignore,
    onWritten: ignore,
  }
}

function forwardTo(other: MemoryStream): StreamHandler {
  return {
    onOpened: ignore,
    onData: (bytes) => void other.write(bytes),
    onEnded: () => other.end(),
    onClosed: () => other.end(),
    onWritten: ignore,
  }
}
