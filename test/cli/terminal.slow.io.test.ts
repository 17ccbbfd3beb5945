/** Prompts, colours and full-screen output on a pseudo-terminal. */
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import { once } from 'node:events'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { waitFor } from '../support/wait.js'
import { CLI, environment, SkeinProcess } from './process.js'

let agent: SkeinProcess

beforeAll(async () => {
  agent = new SkeinProcess([
    'agent',
    '--cluster',
    'orders',
    '--listen',
    '127.0.0.1:0',
    '--node-id',
    'n1',
    '--no-rejoin',
    '--json',
  ])
  await agent.event('memberUp')
})

afterAll(() => agent.kill())

/** A command on a pseudo-terminal of 80 by 24, which `script` makes. */
class OnTerminal {
  readonly #child: ChildProcessWithoutNullStreams
  readonly ended: Promise<unknown>
  text = ''

  constructor(command: string, variables: NodeJS.ProcessEnv = {}) {
    const line = `stty cols 80 rows 24; exec "${process.execPath}" "${CLI}" ${command}`
    const { NO_COLOR: _, ...others } = environment()
    const env = { ...others, TERM: 'xterm', ...variables }
    this.#child = spawn('script', ['-qec', line, '/dev/null'], { env })
    this.#child.stdout.setEncoding('utf8').on('data', (text: string) => {
      this.text += text
    })
    this.ended = once(this.#child, 'close').then(([code]) => code)
  }

  async type(text: string, after: string): Promise<void> {
    await waitFor(() => this.text.includes(after))
    this.#child.stdin.write(text)
  }
}

describe.skipIf(process.platform !== 'linux')('on a terminal', () => {
  it('down asks, and takes anything but yes for a no', async () => {
    for (const answer of ['n\n', '\n', '\x04', '\x03']) {
      const command = new OnTerminal('down n1')
      await command.type(answer, '[y/N]')
      expect(await command.ended).toBe(1)
      expect(command.text).toMatch(/n1 .* is up and reachable.*removed permanently.*nothing changed/s)
    }
    expect(agent.lines.join()).not.toContain('memberDowned')
  })

  it('NO_COLOR disables colours', async () => {
    const coloured = new OnTerminal('members')
    expect(await coloured.ended).toBe(0)
    expect(coloured.text).toContain('\x1b[1morders\x1b[0m')
    const plain = new OnTerminal('members', { NO_COLOR: '1' })
    expect(await plain.ended).toBe(0)
    expect(plain.text).toContain('orders, seen from n1')
    expect(plain.text).not.toContain('\x1b')
  })

  it('members --watch uses the alternate screen, and restores the terminal', async () => {
    const command = new OnTerminal('members --watch')
    await command.type('\x03', 'reachable')
    expect(await command.ended).toBe(0)
    const [page, rest] = command.text.split('\x1b[?1049h')[1]!.split('\x1b[?1049l')
    expect(page).toContain('n1')
    expect(page).toContain('\x1b[?25h')
    // The last table stays behind.
    expect(rest).toMatch(/n1 .*reachable/)
  })

  it('watch handles keys, resumes after Ctrl-Z, and restores the terminal', async () => {
    const command = new OnTerminal('watch')
    await command.type('?', '> n1')
    // The kernel ignores SIGTSTP here, because no shell could resume the process.
    await command.type('\x1a', 'resume with fg')
    await command.type('q', '\x1b[?1049l\x1b[?1049h')
    expect(await command.ended).toBe(0)
    expect(command.text.split('\x1b[?1049l').at(-1)).toMatch(/n1 .*reachable/)
  })

  it('down proceeds after a yes', async () => {
    const command = new OnTerminal('down n1')
    await command.type('yes\n', '[y/N]')
    expect(await command.ended).toBe(0)
    expect(await agent.ended).toBe(3)
  })
})
