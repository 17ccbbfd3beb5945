/** Checks the code blocks that cannot run on their own. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { expect, it } from 'vitest'
import { parse } from 'yaml'
import { describeOptions, optionsFromEnv } from '../../../src/node/index.js'
import { folderForTest } from '../../support/folders.js'
import { ROOT } from '../source/tree.js'
import { PAGE_PATHS } from './reader.js'
import { fencesOf } from './snippets.js'

const blocksOf = (page: string) => fencesOf(readFileSync(join(ROOT, page), 'utf8'))

it('every JavaScript and TypeScript block parses', () => {
  for (const page of PAGE_PATHS)
    for (const { info, body, line } of blocksOf(page)) {
      if (info !== 'js' && info !== 'ts') continue
      const { diagnostics = [] } = ts.transpileModule(body.join('\n'), { reportDiagnostics: true })
      expect(diagnostics.map(({ messageText }) => `${page}:${line}: ${messageText}`)).toEqual([])
    }
})

it('the Compose file gives each node valid options', () => {
  const folder = folderForTest()
  const secretFile = join(folder, 'secret')
  writeFileSync(secretFile, 'ab'.repeat(32))
  const text = blocksOf('docs/operating/compose.md')[0]!.body.join('\n')
  const { services } = parse(text.replace(/\/run\/secrets\/\w+/g, secretFile), { merge: true })
  for (const nodeId of ['a', 'b', 'c']) {
    const options = optionsFromEnv(services[nodeId].environment)
    expect(options).toMatchObject({ nodeId, dataDir: expect.any(String), secret: expect.anything() })
    expect(options.seeds).toContain(options.advertise)
    expect(() => describeOptions(options)).not.toThrow()
  }
})
