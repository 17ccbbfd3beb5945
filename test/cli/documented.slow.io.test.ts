/** Checks the command line reference against the program. */
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { EXIT } from '../../src/cli/exit.js'

const PAGE = readFileSync(new URL('../../docs/reference/cli.md', import.meta.url), 'utf8')
const PROGRAM = new URL('../../dist/cli/program.js', import.meta.url).href
const LAB = new URL('../../dist/lab/commands/index.js', import.meta.url).href

/**
 * Runs the build in a child process, because loading all commands imports the simulator. Skips hidden
 * commands.
 */
const LIST = `
import { programFor } from '${PROGRAM}'
import { LAB_COMMANDS } from '${LAB}'
const named = (command, before) =>
  command.createHelp().visibleCommands(command).filter((below) => below.name() !== 'help').flatMap((below) => {
    const name = before + below.name()
    return [{ name, flags: below.options.map(({ long }) => long) }, ...named(below, name + ' ')]
  })
console.log(JSON.stringify(named(await programFor([], LAB_COMMANDS), '')))`

const commands: readonly { readonly name: string; readonly flags: readonly string[] }[] = JSON.parse(
  execFileSync(process.execPath, ['--input-type=module', '-e', LIST], { encoding: 'utf8' }),
)

it('lists all commands with their flags', () => {
  const rows = commands.map(
    ({ name, flags }) => `| \`${name}\` | ${flags.map((flag) => `\`${flag}\``).join(' ')} |`,
  )
  expect(PAGE.slice(PAGE.indexOf('| command | flags |')).trim().split('\n').slice(2)).toEqual(rows)
})

it('has an example of each command, with flags that exist', () => {
  const examples = [...PAGE.replaceAll('\\\n', '').matchAll(/^(?:source <\()?skein ([^#|)\n]*)/gm)].map(
    ([, words]) => words!,
  )
  for (const { name } of commands)
    expect(
      examples.some((words) => `${words} `.startsWith(`${name} `)),
      name,
    ).toBe(true)
  for (const example of examples) {
    const { flags } = commands.findLast(({ name }) => `${example} `.startsWith(`${name} `))!
    expect(flags).toEqual(expect.arrayContaining(example.match(/--[a-z-]+/g) ?? []))
  }
})

it('has every exit code', () => {
  const codes = [...PAGE.matchAll(/^\| (\d+) \|/gm)].map(([, code]) => Number(code))
  expect(codes).toEqual(Object.values(EXIT))
})
