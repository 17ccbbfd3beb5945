/** Flag validation of `skein load`. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { configOf, type LoadConfig, type LoadFlags } from '../../../src/lab/commands/load/flags.js'
import { loadCommand } from '../../../src/lab/commands/load/load-command.js'
import { folderForFile } from '../../support/folders.js'

const folder = folderForFile()

function file(name: string, content: string): string {
  writeFileSync(join(folder, name), content)
  return join(folder, name)
}

/** Parses flags, and throws instead of exiting. */
function config(...words: string[]): LoadConfig {
  const command = loadCommand()
    .exitOverride()
    .configureOutput({ writeErr: () => {} })
    .action(() => {})
  return configOf(command, command.parse(words, { from: 'user' }).opts<LoadFlags>())
}

it('combines the limits of several files', () => {
  const [ours, theirs] = [file('ours.txt', '*.downed==0'), file('theirs.txt', '*.flaps==0')]
  const { limits } = config('--limits', ours, '--limits', theirs)
  expect(limits.map(({ text }) => text)).toEqual(['*.downed==0', '*.flaps==0'])
})

it('rejects unusable output paths', () => {
  const taken = file('results.json', '')
  expect(() => config('--results', taken)).toThrow(`${taken} is a file`)
  expect(() => config('--results', join(taken, 'below'))).toThrow(`${taken} is a file`)
  expect(() => config('--report', folder)).toThrow('is a directory')
  expect(() => config('--results', join(folder, 'not', 'yet'))).not.toThrow()
})

it('reads --dilate, and refuses what it cannot run', () => {
  expect(['auto', '16', '16x'].map((text) => config('--dilate', text).dilation)).toEqual(['auto', 16, 16])
  expect(config().dilation).toBeUndefined()
  expect(() => config('--dilate', '2', '--scenario', 'hogs:4')).toThrow('would hide the CPU shortage')
  expect(() => config('--dilate', '1000', '--scenario', 'quiet:3600s')).toThrow('over a week')
})

it.each([
  ['--dilate', '0', 'a whole number from 1 to 1000'],
  ['--dilate', '1.5', 'a whole number from 1 to 1000'],
  ['--timeout', '9999999', 'up to 604800'],
  ['--rest', '9999999', 'up to 604800'],
  ['--scenario', 'quiet:9999999s', 'the maximum duration is 604800 s'],
  ['--scenario', 'flap:0', 'at least one node'],
  ['--scenario', 'hogs:100000', 'the maximum is 1024'],
  ['--scenario', 'loss:150%', 'the maximum loss is 100%'],
  ['--scenario', 'quota:0%', 'must be above 0%'],
  ['--scenario', 'loss:0%', 'would do nothing'],
  ['--scenario', 'pause:1:0s', 'would do nothing'],
  ['--scenario', 'crash:1,form', 'only be the first'],
  ['--sweep', '500,1,000', 'without thousands separators'],
  ['--traffic', 'send:1/s,to=any,to=node-1', 'the same option twice'],
])('refuses %s %s', (flag, value, why) => {
  expect(() => config(flag, value)).toThrow(why)
})

it('runs the steps of every --scenario flag', () => {
  const [plan] = config('--scenario', 'crash:1', '--scenario', 'add:2').plans
  expect(plan!.scenarios.map(({ name }) => name)).toEqual(['form', 'crash:1', 'add:2'])
})
