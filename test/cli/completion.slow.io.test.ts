/** Runs the completion script in bash against a live agent. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { CLI, environment, SkeinProcess } from './process.js'

let agent: SkeinProcess

beforeAll(async () => {
  const listen = ['--listen', '127.0.0.1:0', '--node-id', 'goose-1']
  agent = new SkeinProcess(['agent', '--cluster', 'orders', ...listen, '--json'])
  await agent.event('memberUp')
})

afterAll(() => agent.kill())

/** The package bash-completion brings the first function; here it need not split at colons. */
const SCRIPT = `
_get_comp_words_by_ref() { cur=\${COMP_WORDS[COMP_CWORD]}; words=("\${COMP_WORDS[@]}"); }
compopt() { :; }
skein() { "$NODE" "$CLI" "$@"; }
eval "$(skein completion bash)"
complete -p skein
press() { COMP_WORDS=(skein "$@"); COMP_CWORD=$#; COMPREPLY=(); __skein_complete; echo "\${COMPREPLY[*]}"; }
press do
press members --js
press agent --transport n
press down ''
press explain --agent goo
`

it('completes commands, flags, choices, members and agents', async () => {
  const env = { ...environment(), NODE: process.execPath, CLI }
  const { stdout, stderr } = await promisify(execFile)('bash', ['--norc', '-c', SCRIPT], { env })
  expect(stderr).toBe('')
  expect(stdout.trimEnd().split('\n')).toEqual([
    'complete -F __skein_complete skein',
    'down down-unreachable',
    '--json',
    'native net',
    'goose-1',
    'goose-1',
  ])
})
