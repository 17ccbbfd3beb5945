import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { SkeinError } from '../../src/base/errors.js'
import { joinAsMember } from '../../src/cluster/join-as-member.js'
import type { Membership } from '../../src/cluster/membership.js'
import { waitFor } from '../support/wait.js'
import { recordingLogger } from './support.js'

const noBinary = {
  loadAddon: () => {
    throw new SkeinError('ERR_SKEIN_ADDON_LOAD', 'looked for prebuilds/none/skein.node: not found')
  },
}

let node: Membership | undefined

afterEach(async () => {
  await node?.close()
  node = undefined
})

describe('without a native binary', () => {
  it('auto falls back to net, with a log line and an event after the join', async () => {
    const { lines, logger } = recordingLogger()
    node = await joinAsMember({ name: 'orders', listen: '127.0.0.1:0', logger }, noBinary)
    const heard: object[] = []
    node.once('transportFallback', (event) => heard.push(event))
    await waitFor(() => heard.length === 1)
    const reason = 'looked for prebuilds/none/skein.node: not found'
    expect(heard).toEqual([{ type: 'transportFallback', from: 'native', to: 'net', reason }])
    expect(lines.some((line) => line.level === 'warn' && line.message.includes(reason))).toBe(true)
    expect(node.self.status).toBe('up')
  })

  it('auto warns a program that has no logger', async () => {
    const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
    onTestFinished(() => warn.mockRestore())
    node = await joinAsMember({ name: 'orders', listen: '127.0.0.1:0' }, noBinary)
    await waitFor(() => warn.mock.calls.length > 0)
    expect(warn.mock.calls).toMatchObject([
      [expect.stringContaining('skein.node: not found'), { code: 'SKEIN_TRANSPORT_FALLBACK' }],
    ])
  })

  it('native fails with the searched paths and the remedy', async () => {
    const joining = joinAsMember({ name: 'orders', listen: '127.0.0.1:0', transport: 'native' }, noBinary)
    const error = await joining.catch((reason) => reason)
    expect(error).toMatchObject({ code: 'ERR_SKEIN_ADDON_LOAD' })
    expect(error.message).toMatch(/prebuilds\/none.*Nothing was started.*'net'/)
  })

  it('the net transport does not try to load it', async () => {
    node = await joinAsMember({ name: 'orders', listen: '127.0.0.1:0', transport: 'net' }, noBinary)
    expect(node.counters()['events.transportFallback']).toBeUndefined()
  })
})
