/** Every option of a node, with a value. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import {
  type AddressOption,
  CodecError,
  DetectionInfeasibleError,
  type DetectionTargets,
  type DialOptions,
  describeOptions,
  type HeartbeatOptions,
  InvalidOptionError,
  isSkeinError,
  type JoinOptions,
  joinCluster,
  keepMajority,
  type MessagingOptions,
  SkeinError,
  type TlsOptions,
} from 'skein'
import { DiscoveryError } from 'skein/discovery'
import { diskSnapshots } from 'skein/snapshots'
import { bytes, LONG_MS, logger, nodes, text } from './common.js'

const pem = JSON.parse(readFileSync('tls.json', 'utf8'))
export const tls: TlsOptions = { cert: pem.cert, key: pem.key, ca: pem.ca }
export const anyPort: AddressOption = { host: '127.0.0.1', port: 0 }
export const secret = ['the secret of today', bytes('the secret of yesterday')]
export const heartbeat: HeartbeatOptions = {
  intervalMs: 200,
  echoEvery: 2,
  phiThreshold: 8,
  acceptablePauseMs: LONG_MS,
  minStdDeviationMs: 50,
  windowSize: 100,
  stalledAfterMs: 25_000,
  without: ['flapDamping'],
}
export const dial: DialOptions = {
  connectTimeoutMs: 20_000,
  backoffMinMs: 50,
  backoffMaxMs: 2000,
  backoffWatchedMaxMs: 500,
  confirmGoneMs: 50,
}
export const messagingOptions: MessagingOptions = {
  handlers: { echo: (data) => data.slice() },
  largeMessageBytes: 32_768,
  messageBytesMax: 1 << 20,
  outboxBytesMax: 1 << 22,
  largeOutboxBytesMax: 1 << 23,
  outboxMessagesMax: 10_000,
  highWaterBytes: 1 << 19,
  lowWaterBytes: 1 << 16,
  requestTimeoutMs: LONG_MS,
  unreachableTimeoutMs: LONG_MS,
  laneIdleMs: LONG_MS,
  lanesMax: 64,
  debugPoison: true,
}
const targets: DetectionTargets = { detectWithinMs: 5000, mistakesPerNodeDay: 0.1, bytesPerSecond: 10_000 }

export async function everyOption(): Promise<void> {
  const store = diskSnapshots('own-snapshots')
  const options: JoinOptions = {
    name: 'released',
    listen: anyPort,
    advertise: '127.0.0.1:0',
    nodeId: 'first',
    roles: ['worker'],
    appVersion: Promise.resolve('1.2.3'),
    metadata: { zone: 'a' },
    minMembers: 1,
    minMembersByRole: { worker: 1 },
    compatibility: { schema: '7' },
    compatibilityCheck: 'enforce',
    downing: keepMajority({ stableAfterMs: LONG_MS }),
    transport: 'net',
    heartbeat,
    dial,
    secret,
    nodeSecret: 'of the first node alone',
    tls,
    messaging: messagingOptions,
    aggregation: 'any',
    observersMax: 5,
    maxLoopStallMs: LONG_MS,
    seedNodeTimeoutMs: 100,
    joinTimeoutMs: LONG_MS,
    weaklyUpAfterMs: 0,
    fenceAfterMs: 20_000,
    rollCallTimeoutMs: 2000,
    signal: new AbortController().signal,
    logger,
    dataDir: 'first',
    snapshots: store,
  }
  {
    await using first = await joinCluster(options)
    const joining: JoinOptions = {
      ...options,
      nodeId: 'second',
      nodeSecret: bytes('of the second node alone'),
      dataDir: 'second',
      seeds: [first.self.address],
    }
    await using second = await joinCluster(joining)
    assert.equal(text(await second.request('first', 'echo', bytes('hello'))), 'hello')
    assert.deepEqual([first.self.appVersion, { ...first.self.metadata }], ['1.2.3', { zone: 'a' }])
    assert.ok(first.snapshots)
    assert.ok(
      first
        .knownNodes()
        .every(({ nodeId, uid, address, roles, status, seenAtMs, isBound, units }) =>
          [nodeId, uid, address, roles, status, seenAtMs, isBound, units].every(
            (field) => field !== undefined,
          ),
        ),
    )
    first.setTls(tls)
  }
  await store.close()

  // Detection targets exclude explicit heartbeat settings, so they are tested separately.
  const byTargets: JoinOptions = { name: 'released', listen: '10.0.0.1:1', heartbeat: {}, detection: targets }
  assert.deepEqual(describeOptions(byTargets)['name'], { value: 'released', origin: 'given' })
  await using tuned = await nodes()(1, byTargets)
  assert.deepEqual(tuned.detection().asked, targets)
}

export async function errors(): Promise<void> {
  const refused: unknown = await joinCluster({ name: '', listen: anyPort }).catch((error) => error)
  assert.ok(isSkeinError(refused) && refused instanceof InvalidOptionError)
  assert.deepEqual([refused.code, refused.path, refused.value], ['ERR_SKEIN_INVALID_OPTION', 'name', ''])
  assert.equal(new InvalidOptionError('size', -1, 'a count').expectation, 'a count')
  const busy = new SkeinError('ERR_SKEIN_BUSY', 'later', { cause: refused, retryable: true })
  assert.deepEqual([busy.code, busy.retryable, busy.cause], ['ERR_SKEIN_BUSY', true, refused])
  const infeasible = new DetectionInfeasibleError(targets, { detectWithinMs: 9000 })
  assert.deepEqual([infeasible.targets, infeasible.nearest], [targets, { detectWithinMs: 9000 }])
  const codec = new CodecError('ERR_SKEIN_REMOTE_ERROR', 'json', 'orders', 'no order', busy)
  assert.deepEqual([codec.codec, codec.topic], ['json', 'orders'])
  assert.equal(new DiscoveryError('own', 'unavailable', 'nobody answers', busy).reason, 'unavailable')
}
