/** Rules for package.json: no install scripts, and few, pinned dependencies. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ROOT } from './tree.js'

interface Manifest {
  readonly scripts: Readonly<Record<string, string>>
  readonly dependencies: Readonly<Record<string, string>>
  readonly devDependencies: Readonly<Record<string, string>>
  readonly gypfile?: boolean
}

const manifest = JSON.parse(readFileSync(join(ROOT, 'package.json'), 'utf8')) as Manifest

test('no script runs on install, except `prepare` for a git URL', () => {
  const lifecycle = ['preinstall', 'install', 'postinstall', 'preprepare', 'postprepare', 'prepublish']
  expect(lifecycle.filter((name) => name in manifest.scripts)).toEqual([])
  // Otherwise npm would run node-gyp in a checkout, which has a binding.gyp.
  expect(manifest.gypfile).toBe(false)
})

test('no script is an implicit pre or post hook of another', () => {
  // npm runs `pre<name>` and `post<name>` around any script.
  const names = Object.keys(manifest.scripts)
  const implicit = names.filter((name) =>
    names.some((other) => name === `pre${other}` || name === `post${other}`),
  )
  expect(implicit).toEqual([])
})

test('there are six runtime dependencies, and all versions are pinned', () => {
  expect(Object.keys(manifest.dependencies).sort()).toEqual([
    '@bomb.sh/tab',
    'classic-level',
    'commander',
    'flatbuffers',
    'node-addon-api',
    'ws',
  ])
  const versions = Object.values({ ...manifest.dependencies, ...manifest.devDependencies })
  expect(versions.filter((version) => !/^(npm:.*@)?\d+\.\d+\.\d+(-unofficial\.0)?$/.test(version))).toEqual(
    [],
  )
})
