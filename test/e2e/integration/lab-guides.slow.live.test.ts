/** Runs the examples of the lab guides: each file that a guide says to save, with the command below it. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { SkeinProcess } from '../../cli/process.js'
import { folderForFile } from '../../support/folders.js'

const ROOT = fileURLToPath(new URL('../../../', import.meta.url))
const EXAMPLE = /Save this as `(\S+)`.*?```\w+\n(.*?)```\s+```sh\nnpx skein ([^\n]+)/gs

it.each(['benchmark-detectors', 'run-a-load-test'])(
  'the examples of the %s guide succeed',
  async (guide) => {
    const folder = folderForFile()
    mkdirSync(join(folder, 'node_modules'))
    symlinkSync(ROOT, join(folder, 'node_modules/skein'), 'junction')
    const examples = [...readFileSync(join(ROOT, `docs/lab/${guide}.md`), 'utf8').matchAll(EXAMPLE)]
    expect(examples.length).toBeGreaterThan(0)
    for (const [, file, content, command] of examples) {
      writeFileSync(join(folder, file!), content!)
      const args = command!
        .replaceAll("'", '')
        .split(' ')
        .map((arg) => (/^\.\/|\.csv$/.test(arg) ? join(folder, arg) : arg))
      const run = new SkeinProcess(args)
      expect(await run.ended, [...run.lines, ...run.stderr].join('\n')).toBe(0)
    }
  },
  240_000,
)
