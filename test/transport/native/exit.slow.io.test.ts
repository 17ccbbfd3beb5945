import { describe, expect, it } from 'vitest'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { IS_SANITIZED } from '../../support/platform.js'
import { BINARY, fixture, runNode } from './support.js'

const BOUND_MS = IS_SANITIZED ? 120_000 : 20_000
const ROUNDS = IS_SANITIZED ? 6 : 24
const end = (how: string) => runNode([fixture('exit.mjs'), BINARY, how], BOUND_MS)

describe.skipIf(NATIVE_MISSING)('process exit', () => {
  it('happens naturally once all transports are closed', async () => {
    expect(await end('close')).toEqual({ code: 0, signal: null, stdout: 'linked\n', stderr: '' })
  })

  it('happens naturally if a transport was never started', async () => {
    expect(await end('unstarted')).toEqual({ code: 0, signal: null, stdout: '', stderr: '' })
  })

  it('is prevented by an open transport', async () => {
    // An unreferenced timer ends it with 9: it runs only if something else keeps the loop alive that long.
    expect(await end('kept')).toEqual({ code: 9, signal: null, stdout: 'linked\n', stderr: '' })
  })

  it('by process.exit with transports open is clean every time', async () => {
    for (let round = 0; round < ROUNDS; round += 1) {
      expect(await end('exit')).toEqual({ code: 7, signal: null, stdout: 'linked\n', stderr: '' })
    }
  })

  it('by process.exit during the lookup of the listen address is clean every time', async () => {
    for (let round = 0; round < ROUNDS; round += 1)
      expect(await end('resolving')).toEqual({ code: 7, signal: null, stdout: '', stderr: '' })
  })

  // The exit time is random, so several rounds are needed to hit a race.
  it.each([
    ['peers are dialled by name', 'names', 'exit'],
    ['peers are turned away for their secrets', 'secrets', 'exit'],
    ['peers are turned away, and no listener hears of it', 'secrets', 'reallyExit'],
  ])('by process.exit while %s is clean every time', async (_, what, how) => {
    for (let round = 0; round < ROUNDS; round += 1) {
      const finished = await runNode([fixture('exit-busy.mjs'), BINARY, what, how], BOUND_MS)
      expect(finished).toEqual({ code: 7, signal: null, stdout: 'busy\n', stderr: '' })
    }
  })

  it('an exception in the sink is reported as uncaught, and delivery continues', async () => {
    const finished = await end('throw')
    expect(finished).toMatchObject({ code: 0, signal: null, stderr: '' })
    expect(finished.stdout).toBe('uncaught thrown by the sink\nlinked\n')
  })
})
