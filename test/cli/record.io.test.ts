import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { recordCommand } from '../../src/lab/commands/accuracy/accuracy-command.js'
import { folderForTest } from '../support/folders.js'

it('rejects a duration that would overflow the timer', async () => {
  const stderr = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => {
    stderr.mockRestore()
    process.exitCode = undefined
  })
  const folder = folderForTest()
  const paths = ['--agent', join(folder, 'agent.sock'), '--out', join(folder, 'beats.gz')]
  await recordCommand().parseAsync([...paths, '--seconds', '2147484'], { from: 'user' })
  expect(process.exitCode).toBe(2)
  expect(stderr).toHaveBeenCalledWith(expect.stringContaining('at most 2147483'))
})
