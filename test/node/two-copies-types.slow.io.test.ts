/** The compiler merges two copies of a package only if their versions are equal. Others must match by structure. */
import { spawnSync } from 'node:child_process'
import { cpSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { ROOT } from '../repo/source/tree.js'
import { folderForTest } from '../support/folders.js'

const PROGRAM = `
import * as service from './service/node/index.js'
import * as library from './library/node/index.js'
declare const cluster: service.Cluster
declare const options: library.JoinOptions
declare const handler: library.Handler
const status = library.message<number, { status: 'open' }>('status')
const shared: library.Cluster = cluster
service.joinCluster(options)
cluster.handle('bytes', handler)
cluster.sharded('s', { state: {}, handle: service.dispatch(library.on(status, () => ({ status: 'open' }))) })
library.withCodec(cluster, service.jsonCodec())
`

test('the types of two copies are compatible', () => {
  const cwd = folderForTest()
  for (const copy of ['service', 'library'])
    cpSync(join(ROOT, 'dist/types'), join(cwd, copy), { recursive: true })
  symlinkSync(join(ROOT, 'node_modules'), join(cwd, 'node_modules'))
  writeFileSync(join(cwd, 'package.json'), '{ "type": "module" }')
  writeFileSync(join(cwd, 'main.ts'), PROGRAM)
  const flags = '--noEmit --strict --skipLibCheck --module nodenext --target esnext --types node'.split(' ')
  const compiler = join(ROOT, 'node_modules/typescript-7/bin/tsc')
  const result = spawnSync(process.execPath, [compiler, ...flags, 'main.ts'], { cwd, encoding: 'utf8' })
  expect(result).toMatchObject({ stdout: '', status: 0 })
})
