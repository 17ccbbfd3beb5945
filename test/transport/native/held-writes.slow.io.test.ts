/** The thread that sends held bytes, and its timer ("Shared writes" in data-lanes.md). */
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { NATIVE_MISSING } from '../../cluster/support.js'
import { fixture, runNode } from './support.js'

/** Needs Linux, and no hard limit on the stack. */
const CAN_LIMIT = spawnSync('prlimit', [`--stack=${2 ** 60}:`, 'true']).status === 0

async function run(scenario: string): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'skein-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const ended = await runNode([fixture('held-writes.mjs'), scenario, join(folder, 'lane')], 30_000)
  expect(ended).toEqual({ code: 0, signal: null, stdout: '', stderr: '' })
}

describe.skipIf(NATIVE_MISSING)('the thread for held writes', () => {
  it('sends again after its timer has expired', () => run('expired'))

  it('sends again after its timer was cleared', () => run('cleared'))

  it('sends again after the last lane has closed with the timer set', () => run('restarted'))

  it('sends the rest when a full socket has room again', () => run('full'))

  it.runIf(process.platform === 'linux')('sleeps once it has sent everything', () => run('idle'))

  it('closes its timer with the last lane', () => run('closed'))

  it.runIf(CAN_LIMIT)('holds nothing if no file descriptor is free', () => run('withoutDescriptor'))

  it.runIf(CAN_LIMIT)('keeps no file descriptor if it cannot start', () => run('withoutThread'))
})
