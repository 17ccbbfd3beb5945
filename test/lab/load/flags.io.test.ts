/** What `skein load` makes of its flags before anything is started. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { type LoadFlags, type LoadWishes, wishesOf } from '../../../src/cli/load/flags.js'
import { loadCommand } from '../../../src/cli/load/load-command.js'

const folder = mkdtempSync(join(tmpdir(), 'skein-load-'))
afterAll(() => rmSync(folder, { recursive: true }))

function file(name: string, content: string): string {
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}

/** Throws what the command would end with. */
function wishes(...words: string[]): LoadWishes {
  const command = loadCommand()
    .exitOverride()
    .configureOutput({ writeErr: () => {} })
    .action(() => {})
  return wishesOf(command, command.parse(words, { from: 'user' }).opts<LoadFlags>())
}

it('takes the limits of every file', () => {
  const [ours, theirs] = [file('ours.txt', '*.downed==0'), file('theirs.txt', '*.flaps==0')]
  const { limits } = wishes('--limits', ours, '--limits', theirs)
  expect(limits.map(({ text }) => text)).toEqual(['*.downed==0', '*.flaps==0'])
})

it('refuses a place that could not keep what is measured', () => {
  const taken = file('results.json', '')
  expect(() => wishes('--results', taken)).toThrow(`${taken} is a file`)
  expect(() => wishes('--results', join(taken, 'below'))).toThrow(`${taken} is a file`)
  expect(() => wishes('--report', folder)).toThrow('is a folder')
  expect(() => wishes('--results', join(folder, 'not', 'yet'))).not.toThrow()
})

it.each([
  ['--timeout', '9999999', 'up to 604800'],
  ['--rest', '9999999', 'up to 604800'],
  ['--scenario', 'quiet:9999999s', 'it may last 604800 s'],
  ['--scenario', 'flap:0', 'one node at least'],
  ['--scenario', 'hogs:100000', 'there may be 1024'],
  ['--scenario', 'loss:150%', 'no more than 100 %'],
])('refuses %s %s', (flag, value, why) => {
  expect(() => wishes(flag, value)).toThrow(why)
})
