/**
 * Replays a three-second partition twice. With a plain timeout, the node is removed and quarantined, and
 * requests to it fail until it is restarted. With `keepMajority`, which waits for stability, the node stays a
 * member and only its reachability changes.
 *
 * Run it with `npm run example -- auto-down-incident`. `--json` prints one line per strategy.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Cluster, type DowningStrategy, joinCluster, keepMajority, unsafeAutoDown } from 'skein'
import { memoryNetwork } from 'skein/testing'

const FAULT_MS = 3000
const json = process.argv.includes('--json')
const say = (text: string) => json || console.log(text)

interface Outcome {
  readonly downing: string
  /** The gateway's events about the partitioned node, in order. */
  readonly events: readonly string[]
  readonly stillMember: boolean
  /** Requests sent directly to that node, and requests sent through a router. */
  readonly direct: Calls
  readonly routed: Calls
  /** Direct requests that failed after the partition had healed. */
  readonly failedAfterHealing: number
}

interface Calls {
  answered: number
  failed: number
}

async function replay(downing: DowningStrategy): Promise<Outcome> {
  const network = memoryNetwork()
  const seeds = ['10.0.0.1:7355']
  const start = (host: number, role: string): Promise<Cluster> =>
    joinCluster({
      name: 'prices',
      listen: `10.0.0.${host}:7355`,
      nodeId: `${role}-${host}`,
      roles: [role],
      seeds,
      downing,
      transport: network.transport,
      heartbeat: { intervalMs: 100, acceptablePauseMs: 400, stalledAfterMs: 500 },
      messaging: { handlers: { price: () => Uint8Array.of(42) } },
    })
  const gateway = await start(1, 'gateway')
  const apis = [await start(2, 'api'), await start(3, 'api'), await start(4, 'api')]
  const victim = apis[2] as Cluster
  const { nodeId } = victim.self
  const events = eventsAbout(gateway, nodeId)

  say(`\n${downing.name}: a gateway asks ${nodeId} for prices, and a router asks any api node`)
  const client = askOnAndOn(gateway, nodeId)
  await sleep(500)
  say(`  the network of ${nodeId} fails for ${FAULT_MS / 1000} s`)
  const others = [gateway, ...apis.slice(0, 2)]
  network.partition(
    [victim.self.address],
    others.map((node) => node.self.address),
  )
  await sleep(FAULT_MS)
  network.healAll()
  say('  the network has recovered')
  await sleep(1500)
  const failedBefore = client.direct.failed
  await sleep(1500)
  await client.stop()
  const stillMember = gateway.state.members.some((m) => m.nodeId === nodeId && m.status === 'up')
  for (const node of [gateway, ...apis]) await node.close()
  const { direct, routed } = client
  return {
    downing: downing.name,
    events,
    stillMember,
    direct,
    routed,
    failedAfterHealing: direct.failed - failedBefore,
  }
}

/** Runs two clients: one addresses the node directly, and the other uses a router. */
function askOnAndOn(gateway: Cluster, nodeId: string) {
  const direct: Calls = { answered: 0, failed: 0 }
  const routed: Calls = { answered: 0, failed: 0 }
  const router = gateway.router('api')
  const question = Uint8Array.of(1)
  let going = true
  const ask = async (calls: Calls, request: () => Promise<unknown>) => {
    while (going) {
      await request().then(
        () => calls.answered++,
        () => calls.failed++,
      )
      await sleep(20)
    }
  }
  const loops = [
    ask(direct, () => gateway.request(nodeId, 'price', question, { timeoutMs: 200 })),
    ask(routed, () => router.request('price', question, { idempotent: true, attemptTimeoutMs: 200 })),
  ]
  const stop = async () => {
    going = false
    await Promise.all(loops)
  }
  return { direct, routed, stop }
}

function eventsAbout(observer: Cluster, nodeId: string): string[] {
  const events: string[] = []
  const note = (type: string, isAbout: boolean) => {
    if (!isAbout) return
    events.push(type)
    say(`    ${type}`)
  }
  observer.on('unreachable', (e) =>
    note(
      'unreachable',
      e.members.some((m) => m.nodeId === nodeId),
    ),
  )
  observer.on('reachable', (e) =>
    note(
      'reachable',
      e.members.some((m) => m.nodeId === nodeId),
    ),
  )
  observer.on('memberDowned', (e) => note('down', e.member.nodeId === nodeId))
  observer.on('memberRemoved', (e) => note('removed', e.member.nodeId === nodeId))
  observer.on('quarantined', (e) => note('quarantined', e.node.nodeId === nodeId))
  return events
}

function report(outcome: Outcome): void {
  const { direct, routed, stillMember, failedAfterHealing } = outcome
  if (json) return console.log(JSON.stringify(outcome))
  say(`  afterwards it is ${stillMember ? 'still a member' : 'removed until it is restarted'}`)
  say(
    `  direct requests: ${direct.answered} answered, ${direct.failed} failed, ${failedAfterHealing} of them after recovery`,
  )
  say(`  routed requests: ${routed.answered} answered, ${routed.failed} failed`)
}

report(await replay(unsafeAutoDown({ afterMs: 1000 })))
report(await replay(keepMajority({ stableAfterMs: 5000 })))
