/** Runs snippets as a reader would: in a separate project that imports the built package. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect } from 'vitest'
import { ROOT } from '../source/tree.js'
import { missingLine, type Snippet, scriptOf, snippetsOf } from './snippets.js'

/** Without the generated pages. */
const MANUAL = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
  .filter((path) => path.endsWith('.md') && !path.startsWith('reference/api/'))
  .sort()
export const PAGE_PATHS = ['README.md', ...MANUAL.map((path) => `docs/${path}`)]
/** The pages that have runnable snippets. */
export const PAGES = PAGE_PATHS.map((page) => ({
  page,
  snippets: snippetsOf(readFileSync(join(ROOT, page), 'utf8')),
})).filter(({ snippets }) => snippets.length > 0)
/** A snippet is killed after this time. */
export const RUN_TIMEOUT_MS = 60_000
/** How long to wait for a concurrent test run to release the snippets' ports. */
export const TURN_TIMEOUT_MS = 600_000

/** A new folder with the package installed and these snippets in it. The caller removes it. */
export function folderWith(snippets: readonly Snippet[]): string {
  if (!existsSync(join(ROOT, 'dist/entries/index.js')))
    throw new Error('dist is missing: run "npm run build" first')
  const folder = mkdtempSync(join(tmpdir(), 'skein-readme-'))
  mkdirSync(join(folder, 'node_modules'))
  symlinkSync(ROOT, join(folder, 'node_modules/skein'), 'dir')
  // The one schema library that the pages show.
  symlinkSync(join(ROOT, 'node_modules/zod'), join(folder, 'node_modules/zod'), 'dir')
  for (const { file, code } of snippets.map(scriptOf)) writeFileSync(join(folder, file), code)
  return folder
}

export async function run(
  folder: string,
  file: string,
): Promise<{ code: unknown; stdout: string; stderr: string }> {
  const child = spawn(process.execPath, [file], {
    cwd: folder,
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  const timer = setTimeout(() => child.kill('SIGKILL'), RUN_TIMEOUT_MS)
  let stdout = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    stdout += text
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr += text
  })
  const [code, signal] = await once(child, 'close')
  clearTimeout(timer)
  return { code: code ?? signal, stdout, stderr }
}

export async function expectToRun(folder: string, snippet: Snippet): Promise<void> {
  const { code, stdout, stderr } = await run(folder, scriptOf(snippet).file)
  expect({ code, stderr }).toEqual({ code: 0, stderr: '' })
  expect(
    missingLine(snippet.output, stdout.split('\n')),
    `not printed, or not in its place:\n${stdout}`,
  ).toBeUndefined()
}
