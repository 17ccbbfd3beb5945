/** A disk fails during each background step of the real store. `program.mjs` checks the data and the recovery. */
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { folderForTest } from '../../../support/folders.js'

const beside = (name: string) => fileURLToPath(new URL(name, import.meta.url))
const HAS_GLIBC = spawnSync('getconf', ['GNU_LIBC_VERSION']).status === 0
const HAS_CC = spawnSync('cc', ['--version']).status === 0

const LOG = ['write .log', 'sync .log']
const TABLE = ['create .ldb', 'write .ldb', 'sync .ldb']
const MANIFEST = ['write MANIFEST', 'sync MANIFEST']
const NEW_FILES = ['create .log', 'create MANIFEST', 'write .dbtmp', 'sync .dbtmp']
const ALL = [...LOG, ...TABLE, ...MANIFEST]

const CASES = [
  { when: 'a log becomes a table', step: 'flush', calls: ALL },
  { when: 'tables are merged', step: 'merge', calls: [...ALL, 'create .log'] },
  { when: 'a log becomes a table during a merge', step: 'flush-in-merge', calls: ALL },
  {
    when: 'a manual compaction takes over from the seeks',
    step: 'merge',
    calls: [...TABLE, ...MANIFEST],
    limits: { compactionWaitMs: 0 },
  },
  {
    when: 'the store reopens for a new manifest',
    step: 'open',
    calls: [...TABLE, ...MANIFEST, ...NEW_FILES],
    limits: { infoLogBytesMax: 1 },
  },
  {
    when: 'a start replays the log',
    step: 'open',
    calls: [...TABLE, ...MANIFEST, ...NEW_FILES],
    isAtStart: true,
  },
  { when: 'a start reclaims space', step: 'merge', calls: [...TABLE, ...MANIFEST], isAtStart: true },
]

describe.skipIf(!HAS_GLIBC || !HAS_CC)('with glibc and cc, a store survives a disk that fails', () => {
  test.each(CASES)('while $when', ({ step, calls, ...settings }) => {
    const folder = folderForTest()
    const library = join(folder, 'volume.so')
    execFileSync('cc', ['-shared', '-fPIC', '-o', library, beside('volume.c'), '-ldl'])
    const faults = calls.flatMap((call) => [`${step} ${call} once`, `${step} ${call} lasting`])
    const { signal, status, stdout, stderr } = spawnSync(
      process.execPath,
      [beside('program.mjs'), JSON.stringify({ faults, ...settings })],
      { env: { ...process.env, LD_PRELOAD: library, VOLUME: folder }, encoding: 'utf8', timeout: 240_000 },
    )
    const survived = stdout.split('\n')
    const failedAt = faults.find((fault) => !survived.includes(fault))
    expect({ failedAt, signal, status, stderr }).toEqual({ signal: null, status: 0, stderr: '' })
  })
})
