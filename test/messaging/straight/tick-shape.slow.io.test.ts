import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'

const FIXTURE = fileURLToPath(new URL('../fixtures/tick-shape.mjs', import.meta.url))

async function cacheStates(mode: string): Promise<Set<string>> {
  const flags = ['--expose-gc', '--allow-natives-syntax']
  const { stdout } = await promisify(execFile)(process.execPath, [...flags, FIXTURE, mode])
  return new Set(stdout.match(/(?<=InLiteral )M[A-Z]+/g))
}

const isAffected = Number.parseInt(process.versions.node, 10) < 24

it.runIf(isAffected)(
  'process.nextTick stays monomorphic through full garbage collections',
  async () => {
    expect(await cacheStates('bare')).toContain('MEGAMORPHIC')
    expect(await cacheStates('skein')).toEqual(new Set(['MONOMORPHIC']))
  },
  60_000,
)
