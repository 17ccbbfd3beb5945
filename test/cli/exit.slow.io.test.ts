/** Exit codes, JSON errors, and failures of stdout. */
import { spawnSync } from 'node:child_process'
import { describe, expect, it } from 'vitest'
import { EXIT } from '../../src/cli/exit.js'
import { CLI, environment } from './process.js'

function shell(script: string): { status: number | null; stdout: string; stderr: string } {
  const env = { ...environment(), NODE: process.execPath, CLI }
  return spawnSync('bash', ['-c', `skein() { "$NODE" "$CLI" "$@"; }\n${script}`], { env, encoding: 'utf8' })
}

describe('a command', () => {
  it('has its exit codes in the help', () => {
    const { stdout, status } = shell('skein --help')
    expect(status).toBe(EXIT.done)
    for (const code of Object.values(EXIT)) expect(stdout).toMatch(new RegExp(`^  ${code} +\\w`, 'm'))
  })

  it('exits with 2 if it cannot start, and reports the error as JSON', () => {
    const { stdout, stderr } = shell(`
      for words in 'nonsense' 'down' 'members --wach' 'members --token-file /dev/null' 'members --agent n7'; do
        skein $words --json; echo $?
      done`)
    expect(stdout.trim().split('\n')).toEqual(Array(5).fill(String(EXIT.notBegun)))
    const codes = stderr
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line).error.code)
    expect(codes).toEqual([...Array(4).fill('ERR_SKEIN_INVALID_OPTION'), 'ERR_NO_AGENT'])
  })

  it('exits silently on a closed pipe, and reports a full disk', () => {
    const { stdout, stderr } = shell(`
      skein simulate --list | true; echo \${PIPESTATUS[0]}
      skein simulate --list > /dev/full; echo $?`)
    expect(stdout.trim().split(/\s+/)).toEqual([String(EXIT.SIGPIPE), String(EXIT.failed)])
    expect(stderr).toMatch(/^skein: standard output cannot be written: ENOSPC.*\n$/)
  })
})
