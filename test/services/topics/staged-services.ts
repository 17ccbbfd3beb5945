/** One node's topics and registry on a real directory, into which the test writes its peers' records. */

import { CallMeter } from '../../../src/messaging/metering/call-meter.js'
import { Pools } from '../../../src/messaging/routing/pools.js'
import { LazyServices } from '../../../src/node/lazy-services.js'
import type { JsonValue } from '../../../src/services/directory/directory.js'
import { LiveDirectory } from '../../../src/services/directory/live-directory.js'
import { memberOf, stagedNode } from '../directory/staged-node.js'

export function stagedServices(prefix: string, random?: () => number) {
  const node = stagedNode(random)
  const { runtime, cluster } = node
  const directory = new LiveDirectory(runtime, cluster.self, undefined)
  const says = (number: number, entries: Record<string, JsonValue>, uid = memberOf(number).uid) =>
    directory.put(`${prefix}n${number}`, { uid, entries: Object.entries(entries) })
  const close = async () => {
    cluster.emit('closed')
    await cluster.closed
  }
  const refuse = () => {
    throw new Error('a staged node routes no calls')
  }
  const routing = {
    state: () => cluster.state,
    nowMs: () => runtime.clock.nowMs(),
    random: runtime.random,
    meter: new CallMeter(() => {}),
    pools: new Pools(() => false),
    requestTimeoutMs: 10_000,
    existingLink: () => undefined,
    endpoint: refuse,
    linkTo: refuse,
  }
  return { ...node, directory, says, close, tools: new LazyServices({ ...runtime, routing }, directory) }
}
