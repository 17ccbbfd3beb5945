/** `freezeToleranceMs` against the kernel of a stopped process, which completes TCP's handshake but not TLS's. */
import { spawn } from 'node:child_process'
import { describe, expect, it, onTestFinished } from 'vitest'
import { createNativeTransport } from '../../../src/transport/native/native-transport.js'
import { createNetTransport } from '../../../src/transport/net/net-transport.js'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { closeNodes, counter, eventsOf, freshUid, startNode, transportOptions } from '../contract/harness.js'
import { realHarness } from '../contract/real-harness.js'
import { Authority } from '../tls-certificates.js'
import { jsonLines } from './support.js'

const SUBJECT = `
import { createNetTransport } from '${new URL('../../../dist/transport/net/net-transport.js', import.meta.url)}'
console.log(JSON.stringify(await createNetTransport(JSON.parse(process.argv[1])).start(() => {})))
process.stdin.resume().on('end', () => process.exit())`

describe.skipIf(NATIVE_MISSING).each([
  ['native', createNativeTransport],
  ['net', createNetTransport],
])('a frozen process, watched on the %s transport', (name, create) => {
  it.each(['TCP', 'TLS'])('over %s is stalled until it resumes or is killed', async (protocol) => {
    const tls = protocol === 'TLS' ? new Authority('frozen').issue({ hosts: ['127.0.0.1'] }) : undefined
    const harness = realHarness(create, name === 'native', tls)
    const heartbeat = { acceptablePauseMs: 1000, freezeToleranceMs: 60_000 }
    const observer = await startNode(harness, [], { heartbeat })
    const uid = freshUid()
    const options = JSON.stringify({ ...transportOptions(harness, uid), tls })
    const child = spawn(process.execPath, ['--input-type=module', '-e', SUBJECT, options], {
      stdio: ['pipe', 'pipe', 'inherit'],
    })
    onTestFinished(async () => {
      child.kill('SIGKILL')
      await closeNodes(harness, [observer])
      await harness.dispose()
    })
    const lines = jsonLines(child)
    await harness.waitFor(() => lines.length > 0, 'the subject to start')
    observer.transport.watch(uid, { host: '127.0.0.1', port: Number(lines[0]!['port']) })
    await harness.waitFor(() => counter(observer, 'beatsIn') > 3, 'heartbeats')
    const isStalled = () => eventsOf(observer, 'stalled').at(-1)?.stalled === true

    child.kill('SIGSTOP')
    await harness.waitFor(() => isStalled() && counter(observer, 'dials') > 3, 'several checks')
    child.kill('SIGCONT')
    await harness.waitFor(() => !isStalled(), 'the recovery')
    child.kill('SIGSTOP')
    await harness.waitFor(isStalled, 'the second stall')
    expect(eventsOf(observer, 'suspicion')).toEqual([])

    child.kill('SIGKILL')
    await harness.waitFor(() => eventsOf(observer, 'suspicion').some(({ cause }) => cause === 'gone'), 'gone')
  })
})
