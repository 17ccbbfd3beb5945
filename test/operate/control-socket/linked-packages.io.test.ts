/** Inspecting a socket must not break imports of symlinked packages, as pnpm installs them. */
import { execFileSync } from 'node:child_process'
import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { folderForFile } from '../../support/folders.js'

const SERVER = new URL('../../../dist/operate/control-socket/server.js', import.meta.url)

const PROGRAM = `
  import { openControl } from '${SERVER}'
  const controlled = { name: { cluster: 'orders', nodeId: 'n1' }, cluster: () => undefined, leave() {} }
  const control = await openControl(controlled, process.argv[2])
  console.log(import.meta.resolve('./first/index.mjs'))
  control.close()
  console.log(import.meta.resolve('./second/index.mjs'))
`

it('imports follow links when a control socket has just been opened, or closed', () => {
  const home = realpathSync(folderForFile())
  mkdirSync(join(home, 'real'))
  writeFileSync(join(home, 'real/index.mjs'), '')
  for (const link of ['first', 'second']) symlinkSync(join(home, 'real'), join(home, link))
  writeFileSync(join(home, 'main.mjs'), PROGRAM)
  const printed = execFileSync(process.execPath, [join(home, 'main.mjs'), join(home, 'n1.sock')])
  expect(String(printed)).toBe(`file://${home}/real/index.mjs\n`.repeat(2))
})
